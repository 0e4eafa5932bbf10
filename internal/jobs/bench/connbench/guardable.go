package connbench

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/jvm"
)

// CheckGuardable returns an error if so many connections, spread over the targets, could make one of their processes
// fail: its file descriptors or its cgroup cannot be read, or its heap may be too small. A run sees a full heap only
// when it is too late. Targets without a PID are not checked.
func CheckGuardable(targets []Target, connections int, tls bool) error {
	o := Options{Targets: targets}
	var risks []error
	for _, t := range o.firstOfEachProcess() {
		if _, _, err := proc.PID(t.PID).Files(); err != nil {
			risks = append(risks, err)
		}
		if _, err := machine.FindMemoryCgroups(t.PID); err != nil {
			risks = append(risks, fmt.Errorf("the memory limit of process %d is not known: %w", t.PID, err))
		}
		risks = append(risks, checkHeap(t.PID, int(float64(connections)*o.shareOf(t.PID)), tls))
	}
	return errors.Join(risks...)
}

func checkHeap(pid, connections int, tls bool) error {
	if connections == 0 || !proc.PID(pid).IsJava() {
		return nil
	}
	w := jvm.Open(pid)
	defer w.Close()
	if w.MaxHeap == 0 {
		return fmt.Errorf("the heap size of process %d cannot be read", pid)
	}
	if room := heapRoom(cmp.Or(w.OldGeneration, w.MaxHeap), w.OldUsed, tls); connections > room {
		return fmt.Errorf("the heap of process %d (%s) has room for only about %s more connections",
			pid, textfmt.Bytes(w.MaxHeap), number(room))
	}
	return nil
}

// heapRoom estimates how many more idle connections fit into Kafka's heap. used is 0 if it is not known.
func heapRoom(capacity, used int64, tls bool) int {
	const (
		idleKafka     = 160 << 20 // with the log cleaner's default buffer
		leastReserve  = 40 << 20
		plaintextCost = 2 << 10
		tlsCost       = 57 << 10
	)
	used = cmp.Or(used, min(idleKafka, capacity*2/3))
	reserve := max(min(leastReserve, capacity/4), capacity/20)
	free := max(0, capacity-used-reserve)
	if tls {
		return int(free / tlsCost)
	}
	return int(free / plaintextCost)
}
