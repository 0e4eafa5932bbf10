package network

import (
	"sync"
	"sync/atomic"
	"time"
)

// Mute is why and until when the next frame of a connection is held back.
type Mute struct {
	Until time.Time
	Cause string // as given to [Conn.Mute]
}

// mutes are the muted connections of a loop. They are kept here so that other connections pay no memory for them. Safe
// for concurrent use.
type mutes struct {
	count atomic.Int64 // len(all), for a check without the lock

	mu  sync.Mutex
	all map[*Conn]timedMute
}

type timedMute struct {
	Mute

	timer *time.Timer
}

// Mute holds back the connection's next frame for d (KIP-219). Call it before the current frame is answered; the
// response is not delayed. A muted connection keeps its slot, holds no goroutine, and can expire as idle.
//
// Reading stops at the first bytes of the next frame. So a client that closes with nothing pending is noticed at once,
// while requests that it sent before closing are still served in their turn.
func (c *Conn) Mute(d time.Duration, cause string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := &c.loop.muted
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, muted := m.all[c]; muted || c.closed {
		return
	}
	if m.all == nil {
		m.all = map[*Conn]timedMute{}
	}
	m.all[c] = timedMute{
		Mute: Mute{Until: time.Now().Add(d), Cause: cause},
		timer: time.AfterFunc(d, func() {
			m.forget(c)
			c.loop.post(task{conn: c, kind: taskUnmute})
		}),
	}
	m.count.Add(1)
}

// Muted reports whether the connection is muted.
func (c *Conn) Muted() (Mute, bool) {
	m := &c.loop.muted
	if m.count.Load() == 0 {
		return Mute{}, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	mute, muted := m.all[c]
	return mute.Mute, muted
}

func (c *Conn) muted() bool {
	_, muted := c.Muted()
	return muted
}

// forget ends the mute of c, if it has one.
func (m *mutes) forget(c *Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mute, muted := m.all[c]; muted {
		mute.timer.Stop()
		delete(m.all, c)
		m.count.Add(-1)
	}
}

// unmute serves what arrived during the mute. A connection that is still sending its response continues by itself.
func (l *loop) unmute(c *Conn) {
	if !c.run.CompareAndSwap(runIdle, runBusy) {
		return
	}
	if len(c.unread()) > 0 {
		l.idle.touch(c, l.server.clock.now())
	}
	l.serve(c)
}
