package health

import (
	"slices"
	"testing"
)

// members returns two client groups of one member each, which share a consumer group and two partitions.
func members() (first, second *Group, a, b *App) {
	spec := Spec{Consumer: true, FetchWait: 500 * ms, Heartbeat: 3 * s, Owners: NewOwners(2)}
	first, a = started(spec)
	second, b = started(spec)
	return first, second, a, b
}

// read fetches the partitions, and commits.
func read(a *App, at Instant, partitions ...int) {
	for _, partition := range partitions {
		a.Fetched(at, at-ms, partition, true)
	}
	a.Committed(at, at, true)
}

func TestAMemberWorksIfItReadsItsOwnPartitionsOrIsLeftWithout(t *testing.T) {
	first, second, a, b := members()
	wantState(t, first.Take(start+10*ms), 0, 1)
	a.Assigned(start+100*ms, []int{0, 1})
	b.Assigned(start+100*ms, nil)
	read(a, start+200*ms, 0, 1)
	r := first.Take(start + 700*ms)
	wantState(t, r, 1, 0)
	if r.Rebalances != 1 || r.Unheard != 0 {
		t.Errorf("%d rebalances and %d unheard, want 1 and 0", r.Rebalances, r.Unheard)
	}
	wantState(t, second.Take(start+700*ms), 0, 1) // it may still get one of the two

	third := first.Add(8)
	third.SetPartitions(2)
	third.Start(start+s, start+s)
	a.Revoked(start+s, []int{1})
	third.Assigned(start+s, []int{1})
	wantState(t, second.Take(start+s), 1, 0)
	second.ForgetWork(start + s)
	if r := second.Take(start + 2*s); r.Undecided != 1 || r.Unheard != 1 {
		t.Errorf("before its next heartbeat, report = %+v, want the member undecided and unheard", r)
	}
	b.Heartbeat(start+3*s, start+3*s, true)
	wantState(t, second.Take(start+4*s), 1, 0)
	wantState(t, second.Take(start+9*s), 0, 0)
}

func TestAConsumerThatCannotJoinDoesNotWorkAndItsPartitionsAreLate(t *testing.T) {
	g, _, _, _ := members()
	r := g.Take(start + 5500*ms)
	wantState(t, r, 0, 0)
	if len(r.Waiting) != 13 || slices.Max(r.Waiting) != 5500*ms || !r.Slowest.Unowned {
		t.Errorf("waiting = %v, slowest = %v, want a heartbeat, and six rounds of two partitions without an owner", r.Waiting, r.Slowest)
	}
}

func TestAPartitionIsLateFromItsOwnersEndUntilAnotherHasReadIt(t *testing.T) {
	first, second, a, b := members()
	a.Assigned(start, []int{0})
	b.Assigned(start, []int{1})
	read(a, start+100*ms, 0)
	read(b, start+100*ms, 1)
	a.Stop(start + 500*ms)
	second.Take(start + 500*ms)
	for i := range Instant(4) {
		read(b, start+(i+1)*s, 1)
	}
	r := second.Take(start + 4*s)
	wantState(t, r, 1, 0)
	wantTimes(t, "waiting", r.Waiting, 500*ms, 1500*ms, 2500*ms, 3500*ms)
	wantTimes(t, "waiting for the group that has ended", first.Take(start+4*s).Waiting)

	b.Assigned(start+4100*ms, []int{0})
	read(b, start+4500*ms, 0, 1)
	r = second.Take(start + 4600*ms)
	wantTimes(t, "delays", r.Delays, s, 2*s, 3*s, 4*s)
	wantTimes(t, "waiting", r.Waiting)
}

func TestAMemberThatIsCutOffIsLateUntilItReturnsAndItsPartitionsUntilAnotherReadsThem(t *testing.T) {
	first, second, a, b := members()
	a.Assigned(start, []int{0, 1})
	b.Assigned(start, nil)
	read(a, start+100*ms, 0, 1)
	b.Heartbeat(start+3*s, start+3*s, true)
	b.Assigned(start+6*s, []int{0, 1})
	read(b, start+6100*ms, 0, 1)
	if r := second.Take(start + 6200*ms); slices.Max(r.Delays) != 6*s {
		t.Errorf("the successor's delays = %v, want up to 6s since the last fetch", r.Delays)
	}
	a.Revoked(start+7*s, []int{0, 1})
	wantTimes(t, "the successor's delays after the member has noticed", second.Take(start+7*s).Delays)
	wantState(t, first.Take(start+7*s), 0, 0)
	a.Assigned(start+20100*ms, nil)
	if r := first.Take(start + 21*s); slices.Max(r.Delays) != 20*s || r.Outages[7] != 20*s {
		t.Errorf("the member's delays = %v and outages = %v, want 20s", r.Delays, r.Outages)
	}
}
