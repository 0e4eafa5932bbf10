package quota

// Exceeded reports whether a connection of the named listener should be evicted: the broker is above max.connections,
// or the listener uses TLS and the broker is above max.ssl.connections. Connections that [Slot.Evict] has already
// claimed do not count. The result is always false for a protected listener (see [Config.InterBroker]), and a
// listener's own limit evicts nothing. While no limit is exceeded, the call costs one atomic load.
//
// If the result is true, a network loop calls [Slot.Evict] on its least recently used connection.
func (q *Connections) Exceeded(name string) bool {
	if q.excess.Load() == 0 {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.listeners[name]
	return l != nil && q.exceededLimit(l, l.tls) != None
}

// Evict tries to claim the connection for eviction. If it returns true, the caller must close the connection now,
// because the returned limit is exceeded. It returns false if no limit requires the eviction, or the connection is
// claimed already. The claim ends when the slot is released. A claimed connection no longer counts towards the excess,
// so several loops together evict no more connections than necessary.
func (s *Slot) Evict() (Limit, bool) {
	if s.listener == nil || s.claimed {
		return None, false
	}
	q := s.listener.quota
	q.mu.Lock()
	defer q.endUpdate()
	limit := q.exceededLimit(s.listener, s.tls)
	if limit == None {
		return None, false
	}
	s.claimed = true
	q.claims++
	if s.tls {
		q.sslClaims++
	}
	return limit, true
}

// unclaim removes a slot that is being released from the counts of connections that are claimed for eviction.
func (q *Connections) unclaim(s *Slot) {
	q.claims--
	if s.tls {
		q.sslClaims--
	}
}

// exceededLimit returns the limit that requires evicting a connection of l, or None. tls is true for a TLS connection.
// Connections that are already claimed do not count.
func (q *Connections) exceededLimit(l *listener, tls bool) Limit {
	switch {
	case q.isProtected(l):
		return None
	case q.total-q.claims > q.config.MaxConnections:
		return MaxConnections
	case tls && q.ssl-q.sslClaims > q.config.MaxSSLConnections:
		return MaxSSLConnections
	default:
		return None
	}
}

// unclaimedExcess returns by how many connections the broker exceeds max.connections or max.ssl.connections, whichever
// is more. Connections that are already claimed for eviction do not count.
func (q *Connections) unclaimedExcess() int64 {
	total := q.total - q.claims - q.config.MaxConnections
	ssl := q.ssl - q.sslClaims - q.config.MaxSSLConnections
	return int64(max(total, ssl, 0))
}
