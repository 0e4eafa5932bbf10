package sizing

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// judge builds the answer for one piece of evidence.
type judge struct {
	*Evidence

	answer   Answer
	requests Requests
}

// Judge returns the bounds and the proposal. An error says why there is no proposal. The answer then has the bounds
// and the reasoning up to that point.
func Judge(e *Evidence) (Answer, error) {
	j := &judge{Evidence: e}
	err := j.boundMemory()
	if err != nil {
		return j.answer, err
	}
	j.boundDescriptors()
	j.findCeiling()
	err = j.propose()
	return j.answer, err
}

func (j *judge) boundMemory() error {
	if j.JVM == nil {
		return j.boundResident()
	}
	if err := j.boundHeap(); err != nil {
		return err
	}
	j.boundDirectMemory()
	if j.Memory == 0 {
		return nil
	}
	return j.boundJavaProcess()
}

// boundResident bounds a broker that is not a JVM by its resident memory and the kernel's.
func (j *judge) boundResident() error {
	largest := j.largestKind(func(k Kind) float64 { return k.Resident })
	if largest.Resident <= 0 {
		return fmt.Errorf("the broker's memory did not grow with %s connections: raise --connections", count(j.Sample))
	}
	allowed := float64(j.Memory)*(1-j.Reserve) - float64(j.IdleResident)
	if allowed <= 0 {
		return fmt.Errorf("the idle broker uses %s, which does not fit into --memory %s with %.0f %% in reserve",
			size(j.IdleResident), size(j.Memory), 100*j.Reserve)
	}
	j.explain("of %s, %.0f %% is in reserve (--reserve) and the idle broker uses %s, which leaves %s for connections",
		size(j.Memory), 100*j.Reserve, size(j.IdleResident), size(allowed))
	kernel := "; kernel memory is not known"
	if j.KernelBytes > 0 {
		kernel = fmt.Sprintf(", plus %s in the kernel", count(j.KernelBytes))
	}
	j.explain("the proposal counts each connection as the largest kind: %s bytes%s", count(largest.Resident), kernel)
	ceiling := 0.0
	if idle := j.Kinds[0].Resident; idle > 0 {
		ceiling = float64(j.Memory-j.IdleResident) / (idle + j.KernelBytes)
	}
	cost := largest.Resident + j.KernelBytes
	j.addBound(Bound{What: "memory", Name: Memory, Why: division(allowed, cost)}, ceiling, allowed/cost)
	return nil
}

func (j *judge) boundDescriptors() {
	if j.DescriptorLimit == 0 {
		return
	}
	const leastSpare = 256 // for log segments and the broker's own connections
	spare := max(leastSpare, serverconfig.DescriptorReserve(j.DescriptorLimit))
	free := j.DescriptorLimit - j.IdleDescriptors
	why := fmt.Sprintf("limit of %s, %s in use, %d in reserve",
		count(j.DescriptorLimit), count(j.IdleDescriptors), spare)
	j.addBound(Bound{What: "files", Name: Descriptors, Why: why}, float64(free), float64(free-spare))
}

func (j *judge) findCeiling() {
	a := &j.answer
	for _, b := range a.Bounds {
		if b.Ceiling > 0 && (a.Ceiling == 0 || b.Ceiling < a.Ceiling) {
			a.Ceiling = b.Ceiling
			a.RunsOut = b.Name
		}
	}
}

func (j *judge) propose() error {
	a := &j.answer
	lowest := slices.MinFunc(a.Bounds, func(a, b Bound) int { return cmp.Compare(a.Connections, b.Connections) })
	if lowest.Connections == 0 {
		return fmt.Errorf("no connection fits beside the idle broker and the reserve (%s: %s)", lowest.Name, lowest.Why)
	}
	if j.JVM != nil && j.Kafka.Unread != "" { // limits for the default message.max.bytes could reject larger batches
		return fmt.Errorf("message.max.bytes and the limits on requests could not be read, which needs DESCRIBE_CONFIGS "+
			"on the cluster: %s", j.Kafka.Unread)
	}
	a.Connections = roundDown(lowest.Connections)
	a.LimitedBy = lowest.Name
	j.explain("the lowest bound is %s (%s), rounded down", count(lowest.Connections), lowest.Name)
	if j.JVM == nil {
		a.Load = "TLS clients that send no records. Raise --reserve for records, partitions, replication and groups"
		return nil
	}
	j.proposeRequests()
	return nil
}

func (j *judge) largestKind(cost func(Kind) float64) Kind {
	return slices.MaxFunc(j.Kinds, func(a, b Kind) int { return cmp.Compare(cost(a), cost(b)) })
}

func (j *judge) explain(format string, args ...any) {
	j.answer.Reasoning = append(j.answer.Reasoning, fmt.Sprintf(format, args...))
}

func (j *judge) notMeasured(text string) { j.answer.Unknown = append(j.answer.Unknown, text) }

func (j *judge) addBound(b Bound, ceiling, connections float64) {
	whole := func(n float64) int { return int(min(max(0, n), math.MaxInt32-1)) } // Kafka's limits are 32-bit numbers
	b.Ceiling = whole(ceiling)
	b.Connections = whole(connections)
	j.answer.Bounds = append(j.answer.Bounds, b)
}

// roundDown keeps the first two digits of n.
func roundDown(n int) int {
	unit := 1
	for n/unit >= 100 {
		unit *= 10
	}
	return n / unit * unit
}

// division says how a bound was computed.
func division(room, cost float64) string {
	return fmt.Sprintf("%s at %s bytes each", size(room), count(cost))
}

func size[N int64 | float64](bytes N) string { return textfmt.Bytes(uint64(max(0, bytes))) }

func count[N int | int64 | float64](n N) string { return humanize.Comma(int64(n)) }
