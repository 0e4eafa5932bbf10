package verdict

import (
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	afterUntil = "{until: {connected: '> 0'}}"
	javaApp    = "app: java-producer, topic: t"
)

// tallyOf returns the reading of a group with so many served clients, and one that has waited for each duration.
func tallyOf(served int, waits ...time.Duration) *fleet.Tally {
	t := fleet.NewTally()
	t.Started = true
	t.Connected = served
	t.Waiting = len(waits)
	t.Opening = len(waits)
	t.Open = served + len(waits)
	t.Counts[fleet.CountOpened] = served
	t.Pending[fleet.AdmissionLatency] = waits
	return t
}

// with returns a tally after a change to it.
func with(t *fleet.Tally, change func(*fleet.Tally)) *fleet.Tally {
	change(t)
	return t
}

// ledgerInFlight returns the ledger at the end of the last step's wait, at which the group a has this tally.
func ledgerInFlight(t *testing.T, group, steps string, link topology.Link, tally *fleet.Tally) *Ledger {
	t.Helper()
	p := planSteps(t, group, steps)
	p.Group("a").Count = tally.Connected + tally.Waiting + tally.NotDue + tally.GaveUp
	l := NewLedger(p)
	l.NoteLinks(map[string]topology.Link{"dc": link})
	for i := range p.Steps {
		l.Begin(&p.Steps[i])
		if !p.Steps[i].Does.KeepsResponses {
			l.MarkChange()
		}
	}
	l.Add(Tallies{"a": tally}, time.Now())
	l.EndWait()
	return l
}

// stateOf returns the outcome of a result, or "open" if it waits for clients in flight.
func stateOf(r *CheckResult) outcome.Outcome {
	if r.Awaits != "" {
		return "open"
	}
	return r.Outcome
}

func TestAClientIsInFlightUntilItIsOverdueOnItsLink(t *testing.T) {
	slow := topology.Link{RTT: 400 * time.Millisecond}
	for name, c := range map[string]struct {
		group, steps string
		link         topology.Link
		wait         time.Duration
		inFlight     int
	}{
		"just begun":                {"", afterUntil, topology.Link{}, time.Second, 1},
		"overdue":                   {"", afterUntil, topology.Link{}, 2 * time.Second, 0},
		"on a slow link":            {"", afterUntil, slow, 5900 * time.Millisecond, 1},
		"overdue on a slow link":    {"", afterUntil, slow, 6 * time.Second, 0},
		"with loss":                 {"", afterUntil, topology.Link{LossPercent: 1}, 4 * time.Second, 1},
		"an application":            {javaApp, afterUntil, slow, 13 * time.Second, 1},
		"an overdue application":    {javaApp, afterUntil, slow, 14 * time.Second, 0},
		"a JVM that is starting":    {javaApp + ", real: true", "{until: {working: 1}}", topology.Link{}, 6 * time.Second, 1},
		"on its way to a leader":    {producer, afterUntil, slow, 9 * time.Second, 1},
		"stalling":                  {"behaviour: silent", afterUntil, topology.Link{}, time.Second, 1},
		"after a change":            {"", "{config: {b: {max.connections: 9}}}", topology.Link{}, time.Minute, 1},
		"its broker is stopped":     {"", "{stop: b}", topology.Link{}, 0, 0},
		"its broker is paused":      {"", "{pause: b}", topology.Link{}, 0, 0},
		"cut off":                   {"", "{cut: [dc, b]}", topology.Link{}, 0, 0},
		"another broker is stopped": {"", "{stop: c}", topology.Link{}, 0, 1},
		"its broker has come back":  {"", "{stop: b}, {start: b}", topology.Link{}, time.Minute, 1},
		"its group is disconnected": {"", "{disconnect: a}", topology.Link{}, 0, 0},
	} {
		tally := tallyOf(0, c.wait)
		tally.Health.Waits = []time.Duration{c.wait}
		if got := ledgerInFlight(t, c.group, c.steps, c.link, tally).Groups()[0].flight.total(); got != c.inFlight {
			t.Errorf("%s: %d in flight, want %d", name, got, c.inFlight)
		}
	}
}

func TestAConditionWaitsOnlyIfClientsInFlightCouldChangeIt(t *testing.T) {
	twoConnecting := func() *fleet.Tally { return tallyOf(2, 0, 0) }
	queue := func(wait time.Duration) *fleet.Tally {
		return with(tallyOf(2, wait), func(t *fleet.Tally) { t.NotDue = 7 })
	}
	twoUnanswered := func(records int) *fleet.Tally {
		return with(tallyOf(4), func(t *fleet.Tally) {
			t.Requests = true
			t.Health.Unanswered = 2
			t.Counts[fleet.CountResponses] = 2
			t.Counts[fleet.CountRecords] = records
		})
	}
	retrying := with(twoConnecting(), func(t *fleet.Tally) {
		t.Opening = 0
		t.Counts[fleet.CountRefused] = 2
	})
	lateApp := with(tallyOf(0, 0), func(t *fleet.Tally) { t.Health.Waits = []time.Duration{time.Second} })
	overRate := with(twoConnecting(), func(t *fleet.Tally) { t.Counts[fleet.CountAttempts] = 99 })
	unservedOverRate := with(twoConnecting(), func(t *fleet.Tally) {
		t.Requests = true
		t.Health.Unserved = 2
		t.Counts[fleet.CountAttempts] = 99
	})
	const ipRate = "{quota: {connection_creation_rate: 1, ip: "
	const lowRate = "{config: {b: {max.connection.creation.rate: 1}}, for: 1s}"
	for _, c := range []struct {
		group, steps    string
		tally           *fleet.Tally
		kind, condition string
		want            outcome.Outcome
	}{
		{"", afterUntil, twoConnecting(), "assert", "connected >= 2", outcome.Passed},
		{"", afterUntil, twoConnecting(), "assert", "connected <= 4", outcome.Passed},
		{"", afterUntil, twoConnecting(), "assert", "connected = 2", "open"},
		{"", afterUntil, twoConnecting(), "assert", "connected = 4", "open"},
		{"", afterUntil, twoConnecting(), "assert", "connected = 100%", "open"},
		{"", afterUntil, twoConnecting(), "assert", "connected = 5", outcome.Failed},
		{"", afterUntil, twoConnecting(), "assert", "connected < 2", outcome.Failed},
		{"", afterUntil, twoConnecting(), "assert", "waiting = 2", "open"},
		{"", afterUntil, twoConnecting(), "assert", "connections >= 4", "open"},
		{"", afterUntil, twoConnecting(), "assert", "refused = 0", "open"},
		{"", afterUntil, twoConnecting(), "assert", "refused <= 2", outcome.Passed},
		{"", afterUntil, twoConnecting(), "assert", "failed > 0", "open"},
		{"", afterUntil, twoConnecting(), "until", "connected = 2", "open"},
		{"", afterUntil, twoConnecting(), "until", "connected = 4", outcome.Failed},
		{"", afterUntil, retrying, "until", "refused = 2", outcome.Passed},
		{"", afterUntil, retrying, "assert", "failed = 0", "open"},
		{"", afterUntil, tallyOf(2, time.Minute), "assert", "connected = 2", outcome.Passed},

		{"", "{for: 1s}", twoConnecting(), "assert", "connected = 2", "open"},
		{"", "{for: 1s}", twoConnecting(), "assert", "connected = 4", outcome.Failed},
		{"", "{for: 1s}, {assert: {connected: 1}}", twoConnecting(), "assert", "connected = 4", outcome.Failed},
		{"", "{restart: b}", twoConnecting(), "assert", "connected = 4", outcome.Failed},
		{"", lowRate, twoConnecting(), "assert", "connected = 2", "open"},
		{"", lowRate, overRate, "assert", "connected = 2", outcome.Passed},
		{"from: 10.1.0.7", ipRate + "10.1.0.7}, for: 1s}", overRate, "assert", "connected = 2", outcome.Passed},
		{"from: 10.1.0.7", ipRate + "10.1.0.8}, for: 1s}", overRate, "assert", "connected = 2", "open"},
		{"", "{for: 1s}", overRate, "assert", "attempts <= 99", outcome.Passed},
		{"lifetime: 1s", "{for: 1s}", twoConnecting(), "assert", "connected <= 3", outcome.Passed},
		{"lifetime: 1h", "{for: 1s}", twoConnecting(), "assert", "connected <= 3", "open"},
		{producer, lowRate, unservedOverRate, "assert", "denied = 0", "open"},

		{"parallel: 1", afterUntil, queue(0), "assert", "connected <= 9", "open"},
		{"parallel: 1", afterUntil, queue(0), "assert", "refused < 50%", "open"},
		{"parallel: 1", afterUntil, queue(time.Minute), "assert", "connected = 2", outcome.Passed},
		{"rate: 1", afterUntil, queue(0), "assert", "connected = 2", outcome.Passed},
		{"rate: 1", afterUntil, queue(0), "assert", "refused = 0", "open"},
		{"rate: 1", afterUntil, queue(0), "until", "connected = 2", outcome.Passed},

		{producer, afterUntil, twoUnanswered(0), "assert", "connected = 4", outcome.Passed},
		{producer, afterUntil, twoUnanswered(0), "assert", "denied > 0", "open"},
		{producer, afterUntil, twoUnanswered(0), "assert", "dropped = 0", "open"},
		{producer, afterUntil, twoUnanswered(0), "assert", "records = 0", "open"},
		{producer, afterUntil, twoUnanswered(2), "assert", "records >= 4", "open"},
		{producer, afterUntil, twoUnanswered(2), "assert", "records >= 5", outcome.Failed},
		{producer, afterUntil, twoUnanswered(2), "assert", "records <= 3", outcome.Passed},
		{producer + ", every: 10s", afterUntil, twoUnanswered(0), "assert", "dropped = 0", outcome.Passed},

		{javaApp, afterUntil, lateApp, "assert", "working = 0", "open"},
		{javaApp, afterUntil, lateApp, "assert", "working = 1", "open"},
		{javaApp, afterUntil, tallyOf(0, 0), "assert", "working = 0", outcome.Passed},
	} {
		l := ledgerInFlight(t, c.group, c.steps, topology.Link{}, c.tally)
		if got := l.Groups().Check(c.kind, parseCheck(t, c.condition)); stateOf(&got) != c.want {
			t.Errorf("{%s} after %s: %s %s = %+v, want %s", c.group, c.steps, c.kind, c.condition, got, c.want)
		}
	}
}

func TestClientsInFlightWidenOnlyTheCountsOfTheirBrokersAndSubnets(t *testing.T) {
	scope := condition.Scope{Metrics: condition.ScenarioMetrics(), Nodes: []string{"b", "c"}, Subnets: []string{"dc", "wan"}}
	all := ledgerInFlight(t, "", afterUntil, topology.Link{}, tallyOf(2, 0, 0)).Groups()
	for text, want := range map[string]outcome.Outcome{
		"broker.connections <= 3": "open", "broker.connections <= 4": outcome.Passed, "broker.connections >= 1": "open",
		"b.kernel.served = 4": "open", "c.kernel.served = 4": outcome.Failed, "kernel.tls <= 3": outcome.Passed,
		"kernel.served.max >= 2": outcome.Passed, "kernel.served.max <= 2": "open", "mismatches <= 2": outcome.Passed,
		"dc.kernel.established = 2": "open", "wan.kernel.established = 2": outcome.Passed,
	} {
		parsed, err := scope.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		check := &topology.Check{Condition: parsed, Subnets: []string{parsed.Prefix}}
		if got := all.CheckNodes("assert", check, condition.Exactly(2, "")); stateOf(&got) != want {
			t.Errorf("%s at 2 = %+v, want %s", text, got, want)
		}
	}
}

func TestAWaitThatBeginsAfterTheStepsWaitCountsOnlyIfItEndsAQueueOrARamp(t *testing.T) {
	for _, c := range []struct {
		group               string
		notDue, notDueLater int
		want                outcome.Outcome
	}{
		{"lifetime: 1s", 0, 0, outcome.Passed},
		{"rate: 1", 2, 1, outcome.Passed},
		{"rate: 1", 1, 0, "open"},
		{"parallel: 1", 2, 1, "open"},
		{"parallel: 1", 1, 0, "open"},
	} {
		l := ledgerInFlight(t, c.group, afterUntil, topology.Link{}, with(tallyOf(2, 0), func(t *fleet.Tally) { t.NotDue = c.notDue }))
		l.Add(Tallies{"a": with(tallyOf(3, 0), func(t *fleet.Tally) { t.NotDue = c.notDueLater })}, time.Now())
		l.readAt = l.readAt.Add(time.Microsecond) // a coarse clock may not have moved
		l.Tallies["a"].Pending[fleet.AdmissionLatency][0] = min(l.readAt.Sub(l.waitEnd)-1, time.Second)
		if got := l.Groups().Check("assert", parseCheck(t, "refused = 0")); stateOf(&got) != c.want {
			t.Errorf("%+v: check = %+v", c, got)
		}
	}
}

func TestAConsumerWithoutRecordsWaitsForItsFirstFetchAfterThoseOfAProducer(t *testing.T) {
	for name, c := range map[string]struct {
		producers flight
		failing   int
		want      outcome.Outcome
	}{
		"a producer is in flight":  {flight{connecting: 1}, 0, "open"},
		"it has just been served":  {flight{responsesDue: time.Now()}, 0, "open"},
		"it was served long ago":   {flight{}, 0, outcome.Passed},
		"the consumers are denied": {flight{connecting: 1}, 1, outcome.Passed},
	} {
		tally := fleet.Tally{Started: true, Connected: 1, Requests: true, Counts: counts{fleet.CountResponses: 1}}
		producers := groupOf("other", new(tally))
		producers.Spec.Behaviour = string(fleet.Produce)
		producers.flight = c.producers
		tally.Health = health.Details{Failing: c.failing}
		consumers := groupOf("busy", &tally)
		consumers.Spec.Behaviour = string(fleet.Consume)
		all := Groups{consumers, producers}
		for _, g := range all {
			g.timeout = time.Minute
			g.readAt = time.Now().Add(-time.Minute)
		}
		if got := all.Check("assert", parseCheck(t, "busy.records = 0")); stateOf(&got) != c.want {
			t.Errorf("%s: check = %+v, want %s", name, got, c.want)
		}
	}
}

func TestClientsWithoutAnOutcomeWhenTheEndStopsWaitingAreUnchecked(t *testing.T) {
	unanswered := func(requestWaits ...time.Duration) *fleet.Tally {
		return with(tallyOf(1), func(t *fleet.Tally) {
			t.Requests = true
			t.Health.Unanswered = 1
			t.Pending[fleet.RequestLatency] = requestWaits
		})
	}
	for name, c := range map[string]struct {
		group     string
		tally     *fleet.Tally
		unchecked int
	}{
		"connecting":                  {"", tallyOf(0, 0), 1},
		"without a response":          {producer, unanswered(), 1},
		"its request is not due":      {producer + ", every: 1h", unanswered(), 0},
		"its only request is ignored": {producer + ", every: 1h", unanswered(time.Minute), 1},
	} {
		l := ledgerInFlight(t, c.group, afterUntil, topology.Link{}, c.tally)
		l.BeginEnding([]string{"a"}).Close()
		if got := l.unexpectedlyUnserved(l.Groups()[0]); len(got) != c.unchecked {
			t.Errorf("%s: unchecked = %q, want %d entries", name, got, c.unchecked)
		}
	}
}

func TestClientsThatARateStartsWhileAnAssertWaitsDoNotCountAsStarted(t *testing.T) {
	for group, want := range map[string]int{"rate: 1": 2, "parallel: 1": 9, "rate: 1, order: by-broker": 9} {
		l := ledgerInFlight(t, group, afterUntil, topology.Link{}, with(tallyOf(2), func(t *fleet.Tally) { t.NotDue = 7 }))
		l.plan.Group("a").To = slices.Repeat(l.plan.Group("a").To, 2)
		l.Add(Tallies{"a": tallyOf(9)}, time.Now())
		l.Pass([]CheckResult{{Outcome: outcome.Passed}})
		if got := l.Groups()[0].StartedClients(); got != want {
			t.Errorf("%s: StartedClients = %d, want %d", group, got, want)
		}
	}
}

func TestTheClientsThatAreLeftWhenARampIsOverAreAQueue(t *testing.T) {
	for elapsed, want := range map[time.Duration]int{time.Second: 0, 10 * time.Second: 7} {
		tally := with(tallyOf(2, 0), func(t *fleet.Tally) { t.NotDue = 7 })
		l := ledgerInFlight(t, "rate: 1, parallel: 1", afterUntil, topology.Link{}, tally)
		l.Add(Tallies{"a": tally}, time.Now().Add(elapsed))
		if got := l.Groups()[0].flight.queued; got != want {
			t.Errorf("after %v, %d are queued, want %d", elapsed, got, want)
		}
	}
}

func TestOnlyDropsCountInTheStepAfterTheWaitForADisconnect(t *testing.T) {
	l := ledgerAfter(t, producer, "{disconnect: a}", "x")
	l.BeginEnding([]string{"a"})
	l.Add(Tallies{"a": periodOf('x')}, time.Now())
	l.Add(Tallies{"a": periodOf('k')}, time.Now())
	l.Begin(&l.plan.Steps[1])
	got := l.Tallies["a"].Counts
	if seen := []int{got[fleet.CountDropped], got[fleet.CountRefused], got[fleet.CountResponses]}; !slices.Equal(seen, []int{1, 0, 0}) {
		t.Errorf("dropped, refused, responses = %v, want only the one drop of the wait", seen)
	}
}
