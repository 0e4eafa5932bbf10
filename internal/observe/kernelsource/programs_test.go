package kernelsource

import (
	"testing"

	"github.com/brokerlab/brokerlab/broker"
)

// The kernel attaches at most 64 programs of one type to a cgroup.
func TestMoreObserversThanTheKernelHasProgramsForCountExactlyAndApart(t *testing.T) {
	needAccounting(t)
	programs, err := LoadPrograms(Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, programs) })
	var host *testNetns
	for i := range 70 {
		l, port := host.listen(t)
		observer, err := programs.Observe(Target{Ports: []uint16{port}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { mustClose(t, observer) })
		_, server := host.connect(t, l)
		mustWrite(t, server, "response")
		r := awaitReport(t, observer.source, "one served", func(r broker.KernelReport) bool { return r.Group.Served == 1 })
		if r.Exactness != broker.KernelExact || r.Group.ServedMax != 1 {
			t.Fatalf("observer %d = %s (%s) with a mark of %d, want exactly 1", i, r.Exactness, r.Why, r.Group.ServedMax)
		}
	}
}
