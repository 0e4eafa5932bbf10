package network

import (
	"sync"
	"sync/atomic"
	"time"
)

// Mute describes why, and until when, a connection's next request is held back.
type Mute struct {
	Until time.Time
	Cause string // as given to [Conn.Mute]
}

// muteTable holds the muted connections of a loop. Keeping this state out of Conn saves memory on all other
// connections. It is safe for concurrent use.
type muteTable struct {
	count atomic.Int64 // len(byConn), for a check without the lock

	mu     sync.Mutex
	byConn map[*Conn]timedMute
}

type timedMute struct {
	Mute

	timer *time.Timer
}

// Mute holds back the connection's next frame for d (KIP-219). Call it before the current frame is answered; the
// response is not delayed. It does nothing if the connection is already muted or closed. A muted connection keeps its
// slot, holds no goroutine, and can expire as idle.
//
// Reading stops at the first bytes of the next frame. So if a client closes with nothing pending, that is noticed
// immediately. Requests that it sent before closing are still served, in order.
func (c *Conn) Mute(d time.Duration, cause string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := &c.loop.muted
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, muted := m.byConn[c]; muted || c.closed {
		return
	}
	if m.byConn == nil {
		m.byConn = map[*Conn]timedMute{}
	}
	m.byConn[c] = timedMute{
		Mute: Mute{Until: time.Now().Add(d), Cause: cause},
		timer: time.AfterFunc(d, func() {
			m.remove(c)
			c.loop.post(task{conn: c, kind: taskUnmute})
		}),
	}
	m.count.Add(1)
}

// Muted returns the connection's current mute, and reports whether there is one.
func (c *Conn) Muted() (Mute, bool) {
	m := &c.loop.muted
	if m.count.Load() == 0 {
		return Mute{}, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	mute, muted := m.byConn[c]
	return mute.Mute, muted
}

func (c *Conn) isMuted() bool {
	_, muted := c.Muted()
	return muted
}

// remove ends the mute of c, if it has one.
func (m *muteTable) remove(c *Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mute, muted := m.byConn[c]; muted {
		mute.timer.Stop()
		delete(m.byConn, c)
		m.count.Add(-1)
	}
}

// unmute serves the requests that arrived during a mute that has ended. It does nothing if the connection is busy,
// because reading then resumes once the response is written.
func (l *loop) unmute(c *Conn) {
	if !c.runState.CompareAndSwap(runIdle, runBusy) {
		return
	}
	if len(c.unread()) > 0 {
		l.idle.touch(c, l.server.clock.now())
	}
	l.serve(c)
}
