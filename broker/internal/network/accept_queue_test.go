package network

import (
	"fmt"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestAcceptQueueCountsConnectionsNotYetAccepted(t *testing.T) {
	c := noLimits()
	c.MaxConnections = 1
	s := startServer(t, &echoHandler{}, Listener{Protocol: Plaintext, Backlog: 7}, withLimits(c))
	if _, err := s.AcceptQueue("NOBODY"); err == nil {
		t.Error("AcceptQueue() of no listener succeeds")
	}
	if got, err := s.AcceptQueue("PLAINTEXT"); err != nil || got != (AcceptQueue{0, 7}) {
		t.Errorf("AcceptQueue() = %+v, %v, want an empty one of 7", got, err)
	}
	first := s.dial(t)
	roundTrip(t, first, []byte("in"))
	for range 4 {
		s.dial(t)
	}
	// Of the four new connections, the acceptor has accepted one and waits for a slot for it. Three remain queued.
	want := AcceptQueue{3, 7}
	testenv.Eventually(t, fmt.Sprintf("the kernel to have %+v", want), func() bool {
		got, err := s.AcceptQueue("PLAINTEXT")
		return err == nil && got == want
	})
	_ = first.Close()
	testenv.Eventually(t, "the next one to be taken", func() bool {
		got, err := s.AcceptQueue("PLAINTEXT")
		return err == nil && got.Length == 2
	})
}

// The Established time includes the wait in the accept queue, which only the kernel can measure.
func TestTimelineStartsAtTheTCPHandshakeNotAtAccept(t *testing.T) {
	c := noLimits()
	c.MaxConnections = 1
	s := startServer(t, &echoHandler{}, Listener{Protocol: Plaintext}, withLimits(c))
	first := s.dial(t)
	roundTrip(t, first, []byte("in"))
	held := s.dial(t)
	s.wantBlockedAcceptor(t, 0)
	before := time.Now()
	queued := s.dial(t)
	after := time.Now()
	const queueTime = 700 * time.Millisecond
	testenv.Eventually(t, "some time to pass", func() bool { return time.Since(after) > queueTime })
	_ = first.Close()
	roundTrip(t, held, []byte("second"))
	_ = held.Close()
	roundTrip(t, queued, []byte("third"))
	historyHas := func(n int) func() bool {
		return func() bool { records, _, _ := s.ClosedConnections(0); return len(records) == n }
	}
	testenv.Eventually(t, "the others to be gone", historyHas(2))
	timeline := s.firstConn().Timeline()
	const tick = 50 * time.Millisecond // a kernel tick, plus a margin for a busy machine
	if timeline.Established.Before(before.Add(-tick)) || timeline.Established.After(after.Add(tick)) {
		t.Errorf("established at %v, want between %v and %v", timeline.Established, before, after)
	}
	if waited := timeline.Accepted.Sub(timeline.Established); waited < queueTime-tick {
		t.Errorf("accepted %v after that, want %v or more", waited, queueTime)
	}
	_ = queued.Close()
	testenv.Eventually(t, "all to be remembered", historyHas(3))
	records, _, _ := s.ClosedConnections(0)
	if got := records[2].Timeline(); !got.Established.Equal(timeline.Established) {
		t.Errorf("remembered as established at %v, want %v", got.Established, timeline.Established)
	}
}
