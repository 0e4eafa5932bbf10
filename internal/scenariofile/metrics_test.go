package scenariofile

import (
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func parseCheck(t *testing.T, text string) *topology.Check {
	t.Helper()
	c, err := (&condition.Scope{Metrics: condition.ScenarioMetrics(), Groups: []string{"busy", "other"}}).Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return &topology.Check{Condition: c}
}

func groupOf(name string, t *fleet.Tally) *group {
	return &group{Tally: t, round: time.Second, spec: &topology.Clients{Name: name, Count: 10, Every: time.Second}}
}

func TestAKernelCountDecidesOnlyWhatItsBoundsAllow(t *testing.T) {
	report := func(exactness string, p broker.KernelPort) broker.KernelReport {
		return broker.KernelReport{Mode: broker.KernelModeFull, Exactness: exactness, Ports: []broker.KernelPort{p}, Group: broker.KernelGauge{ServedMax: 10}}
	}
	lower := report(broker.KernelLowerBound, broker.KernelPort{Established: 10})
	closing := report(broker.KernelExact, broker.KernelPort{Established: 10, TLS: 10, Closing: 4})
	mixed := report(broker.KernelExact, broker.KernelPort{Established: 10, TLS: 5, Closing: 4})
	drifted := lower
	drifted.Lost = map[string]uint64{"drift": 1}
	for _, c := range []struct {
		counts    broker.KernelReport
		condition string
		want      Outcome
	}{
		{lower, "kernel.served.max <= 10", Inconclusive},
		{lower, "kernel.established = 10", Inconclusive},
		{lower, "kernel.established >= 10", Passed},
		{lower, "kernel.served.max < 10", Failed},
		{drifted, "kernel.established >= 10", Inconclusive},
		{closing, "kernel.established = 6", Passed},
		{closing, "kernel.tls = 6", Passed},
		{closing, "kernel.tls = 10", Failed},
		{mixed, "kernel.tls = 5", Inconclusive},
	} {
		check := parseCheck(t, c.condition)
		if got := judge("assert", check, observeKernel(&c.counts, check.Metric.Name)); got.Outcome != c.want {
			t.Errorf("%s on %+v = %s, want %s", c.condition, c.counts, got.Outcome, c.want)
		}
	}
}

func TestUnfinishedWaitsCountInALatency(t *testing.T) {
	tally := fleet.NewTally()
	tally.Started = true
	for _, name := range latencies() {
		tally.Finished[name] = []time.Duration{2 * time.Second}
	}
	tally.Pending[fleet.AdmissionLatency] = []time.Duration{5 * time.Second}
	tally.Pending[fleet.RequestLatency] = []time.Duration{time.Millisecond}
	tally.Pending[fleet.TLSLatency] = []time.Duration{3 * time.Second}
	tally.GivenUp[fleet.ConnectLatency] = []time.Duration{time.Second}
	for text, want := range map[string]Outcome{
		"admission.max > 4s": Passed, "admission.max < 4s": Failed, "admission.max < 10s": Inconclusive, "admission.p50 < 4s": Passed,
		"request.max < 3s": Passed, "handshake.max < 3s": Failed, "connect.max < 3s": Inconclusive,
	} {
		if got := (groups{groupOf("busy", tally)}).check("assert", parseCheck(t, text)); got.Outcome != want {
			t.Errorf("%s = %s (%s), want %s", text, got.Outcome, got.Observed, want)
		}
	}
}

func TestOnlyUnconfiguredPacketLossMakesARunInconclusive(t *testing.T) {
	if err := checkLinks([]netlab.LinkStatus{{Out: netlab.LinkCounters{Lost: 9, Idle: 9}}}); err != nil {
		t.Errorf("checkLinks(configured loss) = %v, want nil", err)
	}
	err := checkLinks([]netlab.LinkStatus{{Subnet: "wan", In: netlab.LinkCounters{NoCPU: 2}}})
	if err == nil || !strings.Contains(err.Error(), "the link of wan dropped 2 packets") {
		t.Errorf("checkLinks(overload) = %v, want an error that names the link", err)
	}
}

func TestClientsThatWereNotHeardFromDoNotPassACondition(t *testing.T) {
	samples := map[fleet.Latency][]time.Duration{fleet.AdmissionLatency: {time.Millisecond}}
	for _, c := range []struct {
		tally     fleet.Tally
		condition string
		want      Outcome
	}{
		{fleet.Tally{Connected: 5, Unconfirmed: 1}, "connected = 5", Inconclusive},
		{fleet.Tally{Connected: 5, Unconfirmed: 1}, "connected >= 4", Passed},
		{fleet.Tally{Connected: 5, Unconfirmed: 1}, "waiting = 0", Inconclusive},
		{fleet.Tally{Connected: 1, NotDue: 9, Finished: samples}, "admission.max < 2s", Inconclusive},
		{fleet.Tally{Connected: 1, Finished: samples}, "admission.max < 2s", Passed},
		{fleet.Tally{GaveUp: 5}, "failed = 0", Inconclusive},
		{fleet.Tally{GaveUp: 5, Counts: map[fleet.Counter]int{fleet.CountRefused: 5}}, "failed = 0", Passed},
	} {
		c.tally.Started = true
		if got := (groups{groupOf("busy", &c.tally)}).check("until", parseCheck(t, c.condition)); got.Outcome != c.want {
			t.Errorf("%s on %+v = %s, want %s", c.condition, c.tally, got.Outcome, c.want)
		}
	}
}

func TestOneGroupsResponsesDoNotPassAConditionForAnother(t *testing.T) {
	responses := map[fleet.Counter]int{fleet.CountResponses: 9, fleet.CountErrors: 1}
	busy := &fleet.Tally{
		Started: true, Requests: true, Connected: 1, Counts: responses,
		Finished: map[fleet.Latency][]time.Duration{fleet.RequestLatency: {time.Millisecond}},
	}
	muted := fleet.Tally{Requests: true, Connected: 2, Throttled: 2}
	oneMuted := fleet.Tally{Requests: true, Connected: 2, Throttled: 1, Counts: responses}
	refused := fleet.Tally{Requests: true, Waiting: 2}
	const throttled, silent = "group other is still throttled", "group other got no response"
	for _, c := range []struct {
		other           fleet.Tally
		condition, note string // no note: it passes
	}{
		{muted, "throttled = 0", throttled},
		{muted, "other.throttled = 0", throttled},
		{muted, "request.max < 1s", throttled},
		{muted, "denied = 0", throttled},
		{muted, "busy.throttled = 0", ""},
		{muted, "errors > 0", ""},
		{muted, "connected = 3", ""},
		{oneMuted, "other.throttled = 0", throttled},
		{oneMuted, "request.p99 < 1s", throttled},
		{oneMuted, "throttled < 5", ""},
		{oneMuted, "denied = 0", ""},
		{refused, "errors <= 1", silent},
		{refused, "request.max < 1s", silent},
		{fleet.Tally{Connected: 2}, "denied = 0", ""},   // idle
		{fleet.Tally{Requests: true}, "denied = 0", ""}, // disconnected
	} {
		c.other.Started = true
		want := Inconclusive
		if c.note == "" {
			want = Passed
		}
		got := groups{groupOf("busy", busy), groupOf("other", &c.other)}.check("assert", parseCheck(t, c.condition))
		if got.Outcome != want || !strings.Contains(got.Note, c.note) {
			t.Errorf("%s beside %+v = %s (%s), want %s (%s)", c.condition, c.other, got.Outcome, got.Note, want, c.note)
		}
	}
}
