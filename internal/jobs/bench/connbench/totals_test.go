package connbench

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func second(n float64) time.Time {
	return time.Unix(1000, 0).Add(time.Duration(n * float64(time.Second)))
}

// admitted is a client that started at a second and was up one second later.
func admitted(at float64) fleet.Record {
	return fleet.Record{Started: second(at), Connect: time.Second / 4, TLS: time.Second / 2, First: time.Second, Ready: time.Second, Outcome: fleet.Up}
}

func TestAdmissionCountsQueueingAndClientsThatWereNeverAdmitted(t *testing.T) {
	timedOut := fleet.Record{Started: second(11), Connect: time.Second, Outcome: fleet.TimedOut, Phase: fleet.Handshaking, Ended: second(15)}
	warmUp := admitted(-5)
	records := []fleet.Record{timedOut, admitted(2), warmUp, admitted(0), admitted(10)}
	got := newTotals(records, []batch{{span{second(0), second(3)}, 2}, {span{second(10), second(16)}, 3}}, 0)
	// Admitted after 1, 3 and 1 s. One timed out and one was never started: both have waited 6 s.
	want := &Percentiles{Count: 5, Unfinished: 2, P50: Interval{3, new(3.0)}, P90: Interval{6, nil}, P99: Interval{6, nil}, Max: Interval{6, nil}}
	if diff := cmp.Diff(want, got.Admission); diff != "" {
		t.Errorf("admission (-want +got):\n%s", diff)
	}
	if h := got.Handshake; h.Count != 4 || h.Max.AtLeast != 3 || h.Max.AtMost != nil || h.P50.AtLeast != 0.25 {
		t.Errorf("handshake = %+v, want three of 0.25 s and one that has waited 3 s", h)
	}
	if got.Attempts != 4 || got.Connected != 3 || got.Waiting != 1 {
		t.Errorf("totals = %+v, want 4 attempts, 3 connected and 1 waiting", got)
	}
}

func TestWithARateClientsAreDueOneAfterAnother(t *testing.T) {
	got := newTotals([]fleet.Record{admitted(0), admitted(1), admitted(4)}, []batch{{span{second(0), second(5.5)}, 100}}, 1).Admission
	// The third was due at 2 s and up at 5 s. Those due at 3, 4 and 5 s are waiting, and the rest are not due yet.
	if got.Count != 6 || got.Unfinished != 3 || got.Max.AtLeast != 3 {
		t.Errorf("admission = %+v, want 6 clients, 3 of them waiting, and a maximum of at least 3 s", got)
	}
}

func TestClientsAreCountedByHowTheyEnded(t *testing.T) {
	var got Totals
	got.count([]fleet.Record{
		{Outcome: fleet.Reset},
		{Outcome: fleet.ClosedByBroker},
		{Outcome: fleet.Refused},
		{Outcome: fleet.ClosedByBroker, First: time.Second},
		{Outcome: fleet.TLSFailed},
		{Outcome: fleet.SASLFailed, First: time.Second},
		{Outcome: fleet.Abandoned},
		{Outcome: fleet.Unreachable},
	})
	if want := (Totals{Attempts: 8, Refused: 3, Dropped: 1, Failed: 2, Waiting: 1}); got != want {
		t.Errorf("totals = %+v, want %+v", got, want)
	}
}
