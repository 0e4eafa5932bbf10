package network

import (
	"sync"
	"time"
)

// idleList orders a loop's connections by their last activity, least recent first. It is safe for concurrent use,
// because any goroutine may write a response, and that counts as activity.
type idleList struct {
	mu         sync.Mutex
	head, tail *Conn
}

// touch records activity at the given time on the server's clock, and moves or adds c to the end of the list.
func (l *idleList) touch(c *Conn, now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.removedFromIdle {
		return
	}
	c.lastActive.Store(now)
	if l.tail == c {
		return
	}
	l.unlink(c)
	c.older, c.newer = l.tail, nil
	if l.tail != nil {
		l.tail.newer = c
	} else {
		l.head = c
	}
	l.tail = c
}

// remove takes c out of the list permanently. Later calls of touch ignore c.
func (l *idleList) remove(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.removedFromIdle = true
	l.unlink(c)
}

// first returns the least recently active connection, or nil if the list is empty.
func (l *idleList) first() *Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.head
}

// inactiveSince returns the connections that have had no activity after cutoff, a time on the server's clock. If there
// are other connections, ok is true and nextLastActive is the earliest of their last activity times.
func (l *idleList) inactiveSince(cutoff int64) (inactive []*Conn, nextLastActive int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := l.head; c != nil; c = c.newer {
		if lastActive := c.lastActive.Load(); lastActive > cutoff {
			return inactive, lastActive, true
		}
		inactive = append(inactive, c)
	}
	return inactive, 0, false
}

// unlink removes c from the list, if it is linked. l.mu must be held.
func (l *idleList) unlink(c *Conn) {
	switch {
	case c.older != nil:
		c.older.newer = c.newer
	case l.head == c:
		l.head = c.newer
	}
	switch {
	case c.newer != nil:
		c.newer.older = c.older
	case l.tail == c:
		l.tail = c.older
	}
	c.older, c.newer = nil, nil
}

// clock measures nanoseconds since the server was created. It is monotonic, so a jump of the wall clock does not expire
// connections.
type clock struct{ base time.Time }

func (c clock) now() int64 { return int64(time.Since(c.base)) }

func (c clock) time(nanos int64) time.Time { return c.base.Add(time.Duration(nanos)) }
