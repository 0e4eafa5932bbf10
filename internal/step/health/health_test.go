package health

import (
	"slices"
	"testing"
	"time"
)

const (
	s     = time.Second
	ms    = time.Millisecond
	start = 10 * s
)

// started returns an application of two partitions, with one record or commit per second from start on.
func started(spec Spec) (*Group, *App) {
	spec.Every = s
	spec.OverdueAfter = 2 * s
	g := NewGroup(spec)
	a := g.Add(7)
	a.SetPartitions(2)
	a.Start(start, start)
	return g, a
}

// produce sends a record, which ends 10 ms later.
func produce(a *App, partition int, at Instant, ok bool) {
	a.Sent(partition, at)
	a.Produced(at+10*ms, Result{Partition: partition, Through: at, Began: at, OK: ok})
}

func wantState(t *testing.T, r *Report, working, undecided int) {
	t.Helper()
	if r.Working != working || r.Undecided != undecided {
		t.Errorf("working, undecided = %d, %d, want %d, %d", r.Working, r.Undecided, working, undecided)
	}
}

func wantTimes(t *testing.T, what string, got []time.Duration, want ...time.Duration) {
	t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func TestAProducerWorksOnceEveryLeaderHasAcknowledgedALaterRecord(t *testing.T) {
	g, a := started(Spec{})
	produce(a, 0, start, true)
	wantState(t, g.Take(start+500*ms), 0, 1)
	produce(a, 1, start+s, true)
	wantState(t, g.Take(start+1500*ms), 1, 0)
	g.ForgetWork(start + 1600*ms)
	wantState(t, g.Take(start+1700*ms), 0, 1)

	a.Route(start+1800*ms, 0, "broker1")
	a.Route(start+1800*ms, 1, "broker1")
	a.Sent(0, start+2*s)
	a.Produced(start+2010*ms, Result{Through: start + 2*s, Began: start + 2*s, OK: true})
	wantState(t, g.Take(start+2500*ms), 1, 0)
}

func TestTheOldestWaitingRecordDecidesThoughLaterOnesSucceed(t *testing.T) {
	g, a := started(Spec{})
	a.Route(start, 0, "broker1")
	a.Sent(0, start)
	for i := range Instant(3) {
		produce(a, 1, start+(i+1)*s, true)
	}
	a.Route(start+3*s, 0, "broker2")
	r := g.Take(start + 3500*ms)
	wantState(t, r, 0, 0)
	wantTimes(t, "waiting", r.Waiting, 3500*ms)
	if want := (Operation{Request: "Produce", Broker: "broker2", Wait: 3500 * ms}); r.Oldest != want {
		t.Errorf("oldest = %v, want %v", r.Oldest, want)
	}

	a.Produced(start+3600*ms, Result{Through: start, Began: start, OK: true})
	r = g.Take(start + 3700*ms)
	wantState(t, r, 1, 0)
	if want := (Operation{Request: "Produce", Broker: "broker1", Wait: 3600 * ms}); r.Slowest != want || r.Outages[7] != 3600*ms {
		t.Errorf("slowest = %v, outages = %v, want %v and that outage", r.Slowest, r.Outages, want)
	}
}

func TestRecordsThatABlockedApplicationSkipsCountAsDelayed(t *testing.T) {
	g, a := started(Spec{})
	wantTimes(t, "waiting", g.Take(start+2500*ms).Waiting, 500*ms, 1500*ms, 2500*ms)
	produce(a, 0, start+2990*ms, true)
	wantTimes(t, "delays", g.Take(start+2999*ms).Delays, s, 2*s, 3*s)
}

func TestAFailedRecordAgesUntilItsLeaderAcceptsAnother(t *testing.T) {
	g, a := started(Spec{})
	produce(a, 0, start, false)
	produce(a, 1, start+s, true)
	r := g.Take(start + 1500*ms)
	wantState(t, r, 0, 0)
	wantTimes(t, "waiting", r.Waiting, 1500*ms)

	g.ForgetWork(start + 1600*ms)
	g.ForgetResponses(start + 1600*ms)
	produce(a, 1, start+2*s, true)
	wantState(t, g.Take(start+2500*ms), 0, 1) // it is not overdue: nobody waits for it
	produce(a, 0, start+3*s, true)
	r = g.Take(start + 3500*ms)
	wantState(t, r, 1, 0)
	wantTimes(t, "delays", r.Delays, 10*ms, 3010*ms)
}

func TestAConsumersDelayLastsUntilItHasCommittedAndFetchedEachPartition(t *testing.T) {
	for name, wait := range map[string]time.Duration{"model": 0, "library": 500 * ms} {
		t.Run(name, func(t *testing.T) {
			g, a := started(Spec{Consumer: true, FetchWait: wait})
			for i := range Instant(4) {
				at := start + i*s
				a.Fetched(at+5*ms, at, 0, true)
				a.Committed(at+10*ms, at, true)
			}
			r := g.Take(start + 3500*ms)
			wantState(t, r, 0, 0)
			wantTimes(t, "waiting", r.Waiting, 500*ms, 1500*ms, 2500*ms, 3500*ms)
			if r.Oldest.Request != "Fetch" || r.Oldest.Partition != 1 {
				t.Errorf("oldest = %v, want the Fetch of partition 1", r.Oldest)
			}
			a.Fetched(start+3600*ms, start+3590*ms, 1, true)
			r = g.Take(start + 3700*ms)
			wantState(t, r, 1, 0)
			wantTimes(t, "delays", r.Delays, 600*ms, 1600*ms, 2600*ms, 3600*ms)
		})
	}
}

func TestAFetchThatTheBrokerHoldsIsNoDelay(t *testing.T) {
	g, a := started(Spec{Consumer: true, FetchWait: 500 * ms})
	for _, at := range []Instant{start, start + 600*ms} {
		a.Fetched(at, at-500*ms, 0, true)
		a.Fetched(at, at-500*ms, 1, true)
	}
	a.Committed(start+10*ms, start, true)
	a.Committed(start+1010*ms, start+s, true)
	wantTimes(t, "delays", g.Take(start+1020*ms).Delays, 10*ms, 10*ms)
}

func TestAfterAChangeOnlyEarlierDecisionsOfABrokerAreLeftOut(t *testing.T) {
	for name, c := range map[string]struct {
		began, ended      Instant
		outcome           Outcome
		responses, errors int
	}{
		"a later request":              {start + ms, start + 2*ms, OK, 1, 0},
		"a later denial":               {start + ms, start + 2*ms, Denied, 1, 1},
		"a later login":                {start + ms, start + 2*ms, LoginFailed, 0, 1},
		"a request under way":          {start - ms, start + ms, OK, 0, 0},
		"a denial under way":           {start - ms, start + ms, Denied, 0, 0},
		"a login under way":            {start - ms, start + ms, LoginFailed, 0, 0},
		"a record that expires":        {start - s, start + ms, GaveUp, 0, 1},
		"a backlog that gets through":  {start - 5*s, start + ms, OK, 1, 0},
		"a denial after a long outage": {start - s, start + 5*s, Denied, 1, 1},
	} {
		g := NewGroup(Spec{OverdueAfter: 2 * s})
		g.Ended(start-s, start-s, Error, "before")
		g.ForgetResponses(start)
		g.Ended(c.ended, c.began, c.outcome, "")
		if r := g.Take(c.ended); r.Responses != c.responses || r.Errors != c.errors {
			t.Errorf("%s: %d responses and %d errors, want %d and %d", name, r.Responses, r.Errors, c.responses, c.errors)
		}
	}
}

func TestErrorsOfOperationsFromBeforeAChangeAreCountedSeparately(t *testing.T) {
	g := NewGroup(Spec{OverdueAfter: 2 * s})
	g.ForgetResponses(start)
	g.Ended(start+ms, start-s, GaveUp, "expired")
	g.Ended(start+5*s, start-s, Denied, "denied")
	g.Ended(start+5*s, start+s, Denied, "denied")
	r := g.Take(start + 5*s)
	var sum Details
	sum.Extend(&r.Details)
	if r.Errors != 3 || sum.EarlierErrors != 2 {
		t.Errorf("%d errors, %d of them earlier, want 3 and 2", r.Errors, sum.EarlierErrors)
	}
}

func TestAnErrorIsForgottenOnceItsRequestSucceeds(t *testing.T) {
	g, a := started(Spec{})
	g.Warn(start, "COORDINATOR_LOAD_IN_PROGRESS")
	produce(a, 0, start, true)
	a.Sent(0, start+s)
	if r := g.Take(start + 4*s); r.Problem != "" {
		t.Errorf("problem = %q, want none", r.Problem)
	}
	g.Warn(start+4*s, "refused")
	if r := g.Take(start + 5*s); r.Problem != "refused" {
		t.Errorf("problem = %q, want the warning since the last success", r.Problem)
	}
}

func TestAStoppedApplicationGivesUpOnlyWhatWasOverdue(t *testing.T) {
	for after, want := range map[time.Duration][]time.Duration{500 * ms: nil, 2500 * ms: {500 * ms, 1500 * ms, 2500 * ms}} {
		g, a := started(Spec{})
		a.Sent(0, start)
		a.Stop(start + after)
		r := g.Take(start + 9*s)
		wantState(t, r, 0, 0)
		wantTimes(t, "given up", r.GivenUp, want...)
		wantTimes(t, "waiting", r.Waiting)
	}
}

func TestAReportListsTheOldestOfALargeBacklog(t *testing.T) {
	g, _ := started(Spec{})
	r := g.Take(start + 30_000*s)
	if len(r.Waiting) != mostListed || len(r.Waiting)+r.Unlisted != 30_001 || slices.Max(r.Waiting) != 30_000*s {
		t.Errorf("%d listed up to %v and %d unlisted, want the oldest %d of 30,001", len(r.Waiting), slices.Max(r.Waiting), r.Unlisted, mostListed)
	}
}

func TestOnlyALongWaitForACPUCountsAsStarvation(t *testing.T) {
	const noProcess = 0
	var w CPUWatch
	w.Take(start, noProcess)
	for i, c := range []struct{ late, want time.Duration }{{300 * ms, 0}, {800 * ms, s}, {300 * ms, 2 * s}, {0, 0}, {600 * ms, s}} {
		w.Late(c.late)
		if got := w.Take(start+time.Duration(i+1)*s, noProcess); got != c.want {
			t.Errorf("after %v without a CPU, Take = %v, want %v", c.late, got, c.want)
		}
	}
}

// consumeRound reports a commit and a fetch of both partitions, which all succeed.
func consumeRound(a *App, at Instant) {
	a.Committed(at+10*ms, at, true)
	for partition := range 2 {
		a.Fetched(at+10*ms, at, partition, true)
	}
}

func TestAConsumerThatFallsBehindDoesNotWorkUntilItCatchesUp(t *testing.T) {
	g, a := started(Spec{Consumer: true})
	for round := range int64(6) { // the log grows by 10 records per second, and the consumer reads 2
		at := start + Instant(round)*s
		a.Position(at, 0, 2*round)
		a.LogEnd(at+10*ms, 0, 10*(round+1))
		consumeRound(a, at)
	}
	r := g.Take(start + 5500*ms)
	wantState(t, r, 0, 0)
	if !r.Oldest.Behind || r.Oldest.Wait != 4490*ms || slices.Max(r.Waiting) != 3500*ms {
		t.Errorf("oldest = %+v, waiting = %v, want the records that it has known of since the second round", r.Oldest, r.Waiting)
	}

	a.Position(start+5600*ms, 0, 60)
	r = g.Take(start + 5700*ms)
	wantState(t, r, 1, 0)
	wantTimes(t, "delays", r.Delays, 600*ms, 1600*ms, 2600*ms, 3600*ms)
}

func TestAConsumerThatIsAlwaysALittleBehindWorks(t *testing.T) {
	g, a := started(Spec{Consumer: true})
	for round := range int64(6) {
		at := start + Instant(round)*s
		a.Position(at, 0, 10*round)
		a.LogEnd(at+10*ms, 0, 10*(round+1))
		consumeRound(a, at)
	}
	wantState(t, g.Take(start+5500*ms), 1, 0)
}

func TestForgettingSuccessesKeepsErrorsOutsideTheResponses(t *testing.T) {
	g, _ := started(Spec{})
	g.Ended(start, start, OK, "")
	g.Ended(start, start, Error, "before")
	g.ForgetSuccesses(start + s)
	for _, outcome := range []Outcome{OK, Denied} { // both were under way
		g.Ended(start+1100*ms, start+900*ms, outcome, "")
	}
	g.Records(start+1100*ms, start+900*ms, 1)
	g.Ended(start+1200*ms, start+1100*ms, OK, "")
	r := g.Take(start + 2*s)
	if got, want := [4]int{r.Responses, r.Records, r.Errors, r.OtherErrors}, [4]int{1, 0, 2, 2}; got != want {
		t.Errorf("responses, records, errors and other errors = %v, want %v", got, want)
	}
}

func TestAWorkingApplicationIsUnansweredUntilItHasResultsFromAfterAChange(t *testing.T) {
	g, a := started(Spec{})
	produce(a, 0, start, true)
	produce(a, 1, start+s, true)
	g.ForgetSuccesses(start + 1500*ms)
	if r := g.Take(start + 1600*ms); r.Working != 1 || r.Unanswered != 1 {
		t.Errorf("after the change, working, unanswered = %d, %d, want 1, 1", r.Working, r.Unanswered)
	}
	produce(a, 0, start+2*s, true)
	produce(a, 1, start+3*s, true)
	if r := g.Take(start + 3500*ms); r.Unanswered != 0 {
		t.Errorf("after new results, unanswered = %d, want 0", r.Unanswered)
	}
}

func TestOnlyRecordsThatAProducerGivesUpAreLost(t *testing.T) {
	for outcome, want := range map[Outcome]int{OK: 0, Error: 1, GaveUp: 1, Denied: 0, LoginFailed: 0} {
		producers, _ := started(Spec{})
		consumers, _ := started(Spec{Consumer: true})
		producers.Ended(start+s, start, outcome, "")
		consumers.Ended(start+s, start, outcome, "")
		if records, commits := producers.Take(start+s).Lost, consumers.Take(start+s).Lost; records != want || commits != 0 {
			t.Errorf("with outcome %d, Lost = %d for a producer and %d for a consumer, want %d and 0", outcome, records, commits, want)
		}
	}
}
