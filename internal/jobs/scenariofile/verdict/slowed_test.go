package verdict

import (
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// handshaking returns ten clients, of which four are connected and six have waited for this long.
func handshaking(wait time.Duration) *Group {
	return groupOf("busy", &fleet.Tally{
		Started: true, Connected: 4, Waiting: 6, Opening: 6, Open: 10,
		Counts:  counts{fleet.CountAttempts: 10, fleet.CountOpened: 4},
		Pending: samples{fleet.AdmissionLatency: slices.Repeat([]time.Duration{wait}, 6)},
	})
}

// limitOf returns a full limit on the group busy, or none for 0 slots.
func limitOf(slots int) []FullLimit {
	if slots == 0 {
		return nil
	}
	return []FullLimit{{Slots: slots, Groups: []string{"busy"}}}
}

// isDoubted judges a condition that must pass, and reports whether it may hold only by slowness.
func isDoubted(t *testing.T, g *Group, text string, w CPUWait, slots int) bool {
	t.Helper()
	c := parseCheck(t, text)
	result := Groups{g}.Check("assert", c)
	if c.Metric.Prefix != condition.GroupPrefix {
		result = Judge("assert", c, condition.Exactly(float64(g.Connected), ""))
	}
	if result.Outcome != outcome.Passed {
		t.Fatalf("%s = %+v, want it passed", text, result)
	}
	return Groups{g}.MayHoldBySlowness(c, &result, w, limitOf(slots), nil)
}

func TestAConditionThatSlowedClientsCouldMakeFalseDoesNotPass(t *testing.T) {
	const step = 10 * time.Second
	for _, c := range []struct {
		condition string
		slots     int
		want      bool
	}{
		{"connected <= 7", 0, true},
		{"connected <= 70%", 0, true},
		{"connected = 4", 0, true},
		{"waiting >= 3", 0, true},
		{"refused = 0", 0, true},
		{"attempts <= 10", 0, true},
		{"admission.max > 2s", 0, true},
		{"broker.connections <= 7", 0, true},
		{"kernel.served <= 7", 0, true},
		{"connected <= 7", 8, true},

		{"connected >= 4", 0, false},
		{"connected <= 10", 0, false},
		{"connected <= 100%", 0, false},
		{"connections = 10", 0, false},
		{"timeouts = 0", 0, false},
		{"connected <= 7", 7, false},
		{"broker.connections <= 7", 7, false},
		{"admission.max > 2s", 7, false},
		{"connected = 4", 4, false},
		{"waiting = 6", 4, false},
		{"refused = 0", 4, false},
	} {
		short := CPUWait{Elapsed: step, Lost: 9 * time.Second}
		if got := isDoubted(t, handshaking(step), c.condition, short, c.slots); got != c.want {
			t.Errorf("%s with %d slots is doubted: %v, want %v", c.condition, c.slots, got, c.want)
		}
		if isDoubted(t, handshaking(step), c.condition, CPUWait{Elapsed: step, Lost: time.Second}, c.slots) {
			t.Errorf("%s is doubted after a wait for CPUs that cannot explain the waiting clients", c.condition)
		}
	}
}

func TestClientsThatAreUnderWayCountOnlyIfOthersAwaitTheirTurn(t *testing.T) {
	w := CPUWait{Elapsed: 10 * time.Second, Lost: 9 * time.Second}
	for _, parallel := range []int{0, 6} {
		g := handshaking(50 * time.Millisecond)
		g.Spec.Count = 100
		g.NotDue = 90
		g.Spec.Rate = 1
		g.Spec.Parallel = parallel
		if got, want := isDoubted(t, g, "connected <= 50", w, 0), parallel > 0; got != want {
			t.Errorf("with parallel: %d, the condition is doubted: %v, want %v", parallel, got, want)
		}
		untilHeld := w
		untilHeld.EndedByUntil = true
		if isDoubted(t, g, "failed = 0", untilHeld, 0) {
			t.Errorf("with parallel: %d, a step that its until ended is doubted", parallel)
		}
	}
}

func TestAFaultExplainsOnlyTheUnservedClientsOfItsOwnGroups(t *testing.T) {
	const step = 10 * time.Second
	other := handshaking(step)
	other.Spec = groupOf("other", &fleet.Tally{}).Spec
	other.Spec.Count = 10
	groups := Groups{handshaking(step), other} // each has 4 of 10 clients connected
	for _, c := range []struct {
		condition string
		faulted   []string
		want      bool
	}{
		{"connected <= 14", nil, true},
		{"connected <= 13", []string{"other"}, true},
		{"connected <= 14", []string{"other"}, false},
		{"connected <= 8", []string{"other", "busy"}, false},
		{"admission.max > 2s", []string{"other"}, false},
	} {
		check := parseCheck(t, c.condition)
		result := groups.Check("assert", check)
		got := groups.MayHoldBySlowness(check, &result, CPUWait{Elapsed: step, Lost: 9 * time.Second}, nil, c.faulted)
		if result.Outcome != outcome.Passed || got != c.want {
			t.Errorf("%s with a fault of %v = %s, doubted: %v, want passed and %v",
				c.condition, c.faulted, result.Outcome, got, c.want)
		}
	}
}

func TestAGaugeOfSomeConnectionsIsNotDoubtedIfNoClientWaits(t *testing.T) {
	groups := Groups{groupOf("busy", &fleet.Tally{Started: true, Connected: 10, Open: 10})}
	c := parseCheck(t, "kernel.tls = 6")
	result := Judge("assert", c, condition.Exactly(6, ""))
	if groups.MayHoldBySlowness(c, &result, CPUWait{Elapsed: 4 * time.Second, Lost: 4 * time.Second}, nil, nil) {
		t.Error("6 TLS connections among 10 connected clients are doubted")
	}
}

func TestOnlyAQuotaCastsDoubtOnClientsThatWereAllServed(t *testing.T) {
	g := groupOf("busy", &fleet.Tally{
		Started: true, Requests: true, Connected: 10, Open: 10,
		Counts:   counts{fleet.CountAttempts: 10, fleet.CountOpened: 10, fleet.CountResponses: 50},
		Finished: samples{fleet.AdmissionLatency: seconds(3)},
	})
	busy := CPUWait{Elapsed: 4 * time.Second, Lost: 4 * time.Second}
	rationed := busy
	rationed.Throttled = busy.Elapsed
	for text, want := range map[string]bool{
		"admission.max > 2s": true, "responses < 100": true,
		"admission.max < 5s": false, "responses > 10": false, "connected = 10": false, "refused = 0": false,
	} {
		if isDoubted(t, g, text, busy, 0) {
			t.Errorf("%s is doubted on a busy machine", text)
		}
		if got := isDoubted(t, g, text, rationed, 0); got != want {
			t.Errorf("%s under a quota is doubted: %v, want %v", text, got, want)
		}
	}
}

func TestAFullLimitExplainsAFailureOnlyIfItIsBelowWhatTheConditionNeeds(t *testing.T) {
	for _, c := range []struct {
		condition string
		slots     int
		want      bool
	}{
		{"connected = 10", 0, false},
		{"connected = 10", 10, false},
		{"connected = 100%", 10, false},
		{"connected >= 7", 8, false},
		{"waiting <= 2", 8, false},
		{"admission.max < 2s", 10, false},

		{"connected = 10", 9, true},
		{"connected >= 90%", 8, true},
		{"connected >= 5", 4, true},
		{"waiting = 0", 9, true},
		{"admission.max < 2s", 9, true},
	} {
		groups := Groups{handshaking(10 * time.Second)}
		check := parseCheck(t, c.condition)
		result := groups.Check("assert", check)
		if got := groups.LimitsExplain(check, &result, limitOf(c.slots)); result.Outcome != outcome.Failed || got != c.want {
			t.Errorf("%s is %s, and %d slots explain it: %v, want %v", c.condition, result.Outcome, c.slots, got, c.want)
		}
	}
}
