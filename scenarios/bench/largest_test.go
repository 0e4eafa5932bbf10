package bench

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// memoryFloor is the available memory below which a run is interrupted, before the kernel kills a process.
const memoryFloor = 1200 << 20

// BenchmarkLargest runs the largest example with the real binary, and 100k-clients for comparison. It measures the
// whole machine, so that the kernel's memory and CPU time count. With -short it runs only the smaller one.
func BenchmarkLargest(b *testing.B) {
	testenv.NeedRoot(b)
	testenv.NeedDescriptors(b, 18000)
	binary := testenv.Binary(b)
	sizes := []string{"100k", "1m"}
	for _, size := range sizes[:fullOrShort(len(sizes), 1)] {
		b.Run(size, func(b *testing.B) {
			file := "../../examples/scale/" + size + "-clients.yaml"
			lab, err := topology.Load(file)
			if err != nil {
				b.Fatal(err)
			}
			clients := float64(lab.Scenario.Clients[0].Count)
			for b.Loop() {
				began := time.Now()
				busyBefore := machine.ReadSample().BusyTime()
				peak := float64(machinePeak(b, exec.Command(binary, "run", file)))
				busy := machine.ReadSample().BusyTime() - busyBefore
				b.ReportMetric(time.Since(began).Seconds(), "s-run")
				b.ReportMetric(float64(busy.Microseconds())/clients, "us/client")
				b.ReportMetric(peak/(1<<20), "MiB")
				b.ReportMetric(peak/clients, "B/client")
			}
		})
	}
}

// machinePeak runs a command that must succeed, and returns by how many bytes the available memory fell meanwhile.
func machinePeak(b *testing.B, cmd *exec.Cmd) int64 {
	b.Helper()
	before := availableMemory(b)
	least := before
	cmd.Stdout = os.Stderr
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for least >= memoryFloor {
		select {
		case err := <-exited:
			if err != nil {
				b.Fatalf("the run ended with %v", err)
			}
			return before - least
		case <-time.After(time.Second):
			least = min(least, availableMemory(b))
		}
	}
	_ = cmd.Process.Signal(os.Interrupt) // it may just have ended
	b.Fatalf("the run was interrupted with %d MiB of memory left: %v", least>>20, <-exited)
	return 0
}

func availableMemory(b *testing.B) int64 {
	b.Helper()
	limits, err := machine.ReadLimits()
	if err != nil {
		b.Error(err)
	}
	return limits.Memory
}
