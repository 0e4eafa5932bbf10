package metadata

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestJoinFailsIfTheStoreStopsWhileTheBrokerIsFenced(t *testing.T) {
	t.Parallel()
	c := newSharedCluster(t, 1)
	s := open(t, remoteOptions(c, 1))
	join(t, s, JoinOptions{Heartbeat: time.Hour, Session: 10 * time.Hour})
	m := s.member.Load()
	s.terminate(ErrClosed)
	m.workers.Wait()
	s.workers.Wait()
	// The session expires during an attempt that has no error: after its catch-up has begun.
	m.fenced.Store(true)
	c.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		m.expireSession()
		return nil, nil, false
	})
	if err := m.join(testContext(t)); !errors.Is(err, ErrClosed) {
		t.Errorf("join() = %v, want %v", err, ErrClosed)
	}
}
