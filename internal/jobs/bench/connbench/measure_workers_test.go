package connbench

import (
	"net/netip"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestAWorkerIsRefusedIfTheRunsAddressesMeanSomethingElseThere(t *testing.T) {
	at := func(address string) []Target { return []Target{{Addr: netip.MustParseAddrPort(address)}} }
	own := []fleet.SourceSpec{{Prefix: netip.MustParsePrefix("192.0.2.0/24")}}
	lab := []fleet.SourceSpec{{Namespace: "/run/brokerlab/lab/clients"}}
	for name, c := range map[string]struct {
		o                    Options
		local, same, allowed bool
	}{
		"loopback, same network":    {Options{Targets: at("127.0.0.1:9092")}, true, true, true},
		"loopback, container":       {Options{Targets: at("127.0.0.1:9092")}, true, false, false},
		"loopback, another machine": {Options{Targets: at("[::1]:9092")}, false, false, false},
		"routed, another machine":   {Options{Targets: at("192.0.2.1:9092")}, false, false, true},
		"sources, another machine":  {Options{Targets: at("192.0.2.1:9092"), Sources: own}, false, false, false},
		"lab, this machine":         {Options{Targets: at("192.0.2.1:9092"), Sources: lab}, true, false, true},
		"lab, another machine":      {Options{Targets: at("192.0.2.1:9092"), Sources: lab}, false, false, false},
	} {
		if err := c.o.checkWorkerLocation(WorkerInfo{Local: c.local}, c.same); (err == nil) != c.allowed {
			t.Errorf("%s: checkWorkerLocation() = %v", name, err)
		}
	}
}

func TestAWorkerIsSaturatedWhenItLacksCPUTime(t *testing.T) {
	for name, c := range map[string]struct {
		status           fleet.Status
		local, saturated bool
	}{
		"at ease":                 {fleet.Status{CPU: time.Second, Busy: 2 * time.Second}, false, false},
		"uses all that it may":    {fleet.Status{CPU: 1900 * time.Millisecond}, true, true},
		"its machine is full":     {fleet.Status{Busy: 4 * time.Second}, false, true},
		"beside a busy broker":    {fleet.Status{Busy: 4 * time.Second}, true, false},
		"waits most of the time":  {fleet.Status{Late: 700 * time.Millisecond}, true, true},
		"under a quota":           {fleet.Status{Load: machine.Load{Processors: 4, Throttled: 0.9}}, true, true},
		"paused for half of that": {fleet.Status{Pause: 500 * time.Millisecond}, true, true},
	} {
		c.status.Elapsed = time.Second
		c.status.Allowed = 2
		c.status.Processors = 4
		if w := newWorkerLoad(WorkerInfo{Local: c.local}, &fleet.Status{}, &c.status); (w.Saturated != "") != c.saturated {
			t.Errorf("%s: load = %+v", name, w)
		}
	}
}

func TestAWorkerIsBlamedForARefusalOnlyIfItNeverReachedTheTarget(t *testing.T) {
	r := newRun(against(t, fleet.Plaintext))
	name := r.options.Targets[0].Name
	r.workers = &fleet.Workers{}
	r.remote = &remoteWorkers{}
	r.result.Workers = []WorkerInfo{{Name: "north"}, {Name: "south"}}
	r.steps = []stepEvidence{{Step: Step{Failed: 1}}}
	served := fleet.Record{Worker: 1, Group: name, Connect: time.Millisecond, Outcome: fleet.Up}
	for worker, want := range map[int]Kind{1: EndGone, 2: EndWorkerUnconnected} {
		refused := fleet.Record{Worker: worker, Group: name, Outcome: fleet.Refused}
		e := r.collectEvidence(t.Context(), []fleet.Record{served, refused}, time.Time{})
		if got := judge(e).verdict.Kind; got != want {
			t.Errorf("verdict after a refusal of worker %d = %s, want %s", worker, got, want)
		}
	}
}

func TestAWorkerWithTwoAssignmentsCountsOnce(t *testing.T) {
	for _, c := range []struct {
		joined, holders []string
		want            int
	}{
		{[]string{"a", "b"}, []string{"b", "a"}, 2},
		{[]string{"a", "b"}, []string{"a", "a"}, 1},
		{[]string{"a", "a"}, []string{"a", "a"}, 2},
	} {
		if got := countHolders(c.joined, c.holders); got != c.want {
			t.Errorf("countHolders(%q, %q) = %d, want %d", c.joined, c.holders, got, c.want)
		}
	}
}
