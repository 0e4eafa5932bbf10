package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func parseCheck(t *testing.T, text string) *topology.Check {
	t.Helper()
	c, err := (&condition.Scope{Metrics: condition.ScenarioMetrics(), Groups: []string{"busy", "other"}, AnyPercentile: true}).Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return &topology.Check{Condition: c}
}

func groupOf(name string, t *fleet.Tally) *Group {
	return &Group{Tally: t, Round: time.Second, Spec: &topology.Clients{Name: name, Count: 10, Every: time.Second}}
}

func TestUnfinishedWaitsCountInALatency(t *testing.T) {
	tally := fleet.NewTally()
	tally.Started = true
	for _, name := range Latencies() {
		tally.Finished[name] = []time.Duration{2 * time.Second}
	}
	tally.Pending[fleet.AdmissionLatency] = []time.Duration{5 * time.Second}
	tally.Pending[fleet.RequestLatency] = []time.Duration{time.Millisecond}
	tally.Pending[fleet.TLSLatency] = []time.Duration{3 * time.Second}
	tally.GivenUp[fleet.ConnectLatency] = []time.Duration{time.Second}
	for text, want := range map[string]outcome.Outcome{
		"admission.max > 4s": outcome.Passed, "admission.max < 4s": outcome.Failed, "admission.max < 10s": outcome.Inconclusive, "admission.p50 < 4s": outcome.Passed,
		"request.max < 3s": outcome.Passed, "handshake.max < 3s": outcome.Failed, "connect.max < 3s": outcome.Inconclusive,
	} {
		if got := (Groups{groupOf("busy", tally)}).Check("assert", parseCheck(t, text)); got.Outcome != want {
			t.Errorf("%s = %s (%s), want %s", text, got.Outcome, got.Observed, want)
		}
	}
}

func TestClientsThatWereNotHeardFromDoNotPassACondition(t *testing.T) {
	admitted := map[fleet.Latency][]time.Duration{fleet.AdmissionLatency: {time.Millisecond}}
	for _, c := range []struct {
		tally     fleet.Tally
		condition string
		want      outcome.Outcome
	}{
		{fleet.Tally{Connected: 5, Unconfirmed: 1}, "connected = 5", outcome.Inconclusive},
		{fleet.Tally{Connected: 5, Unconfirmed: 1}, "connected >= 4", outcome.Passed},
		{fleet.Tally{Connected: 5, Unconfirmed: 1}, "waiting = 0", outcome.Inconclusive},
		{fleet.Tally{Connected: 1, NotDue: 9, Finished: admitted}, "admission.max < 2s", outcome.Inconclusive},
		{fleet.Tally{Connected: 1, Finished: admitted}, "admission.max < 2s", outcome.Passed},
		{fleet.Tally{GaveUp: 5}, "failed = 0", outcome.Inconclusive},
		{fleet.Tally{GaveUp: 5, Counts: map[fleet.Counter]int{fleet.CountRefused: 5}}, "failed = 0", outcome.Passed},
	} {
		c.tally.Started = true
		if got := (Groups{groupOf("busy", &c.tally)}).Check("until", parseCheck(t, c.condition)); got.Outcome != c.want {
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
		want := outcome.Inconclusive
		if c.note == "" {
			want = outcome.Passed
		}
		got := Groups{groupOf("busy", busy), groupOf("other", &c.other)}.Check("assert", parseCheck(t, c.condition))
		if got.Outcome != want || !strings.Contains(got.Note, c.note) {
			t.Errorf("%s beside %+v = %s (%s), want %s (%s)", c.condition, c.other, got.Outcome, got.Note, want, c.note)
		}
	}
}

func TestAnyPercentileIsTheSampleOfItsRank(t *testing.T) {
	tally := fleet.NewTally()
	tally.Started = true
	for i := range 1000 {
		tally.Finished[fleet.RequestLatency] = append(tally.Finished[fleet.RequestLatency], time.Duration(i+1)*time.Second)
	}
	for text, tooFew := range map[string]bool{
		"request.p95 = 950s": false, "busy.request.p99.9 = 999s": false, "request.p0.1 = 1s": false, "request.p57.7 = 577s": false,
		"request.p99.91 = 1000s": true, "request.p99.9999 = 1000s": true, "request.max = 1000s": false,
	} {
		got := Groups{groupOf("busy", tally)}.Check("assert", parseCheck(t, text))
		if got.Outcome != outcome.Passed || strings.Contains(got.Note, "the slowest") != tooFew {
			t.Errorf("%s = %+v, want a pass; too few samples: %v", text, got, tooFew)
		}
	}
}
