package network

import (
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
)

// evictInterval is the longest that a loop waits for events while a connection limit is exceeded, as in Kafka.
const evictInterval = 300 * time.Millisecond

// evict closes one of the loop's connections if a broker-wide limit is exceeded, unless the listener is protected or
// removed. It also sets l.evicting, which makes the loop check again within evictInterval. As in Kafka, it runs once
// per iteration of the loop.
func (l *loop) evict() {
	limits := l.server.options.Limits
	l.evicting = limits != nil && l.conns.Load() > 0 && !l.listener.removed.Load() && limits.Exceeded(l.listener.Name)
	if !l.evicting {
		return
	}
	c := l.evictionCandidate()
	switch limit, ok := c.quotaSlot.Evict(); {
	case !ok: // Other loops have already chosen enough connections to get back to the limit.
	case limit == quota.MaxSSLConnections:
		l.close(c, ReasonEvictedSSLConnections, nil)
	default:
		l.close(c, ReasonEvictedConnections, nil)
	}
}

// evictionCandidate returns the connection to evict first: a half-closed one if there is any, and otherwise the least
// recently active one. The loop must have a connection.
func (l *loop) evictionCandidate() *Conn {
	for c := range l.halfClosed {
		return c
	}
	return l.idle.first()
}

// requestEvictionCheck wakes the loop, so that it checks whether it must evict a connection.
func (l *loop) requestEvictionCheck() {
	l.mu.Lock()
	l.checkEviction = true
	l.mu.Unlock()
	l.wake()
}

// requestEvictionCheck makes every loop check whether it must evict a connection. Callers may hold other locks,
// including s.mu, so it takes only the mutex of each loop.
func (s *Server) requestEvictionCheck() {
	listeners := s.listenerSnapshot.Load()
	if listeners == nil {
		return
	}
	for _, l := range *listeners {
		for _, lp := range *l.loops.Load() {
			lp.requestEvictionCheck()
		}
	}
}
