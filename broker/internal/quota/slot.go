package quota

// Slot represents one connection in the counts of a [Connections]. It belongs to the owner of the connection, and must
// not be copied once it is in use. The zero value holds no slot.
type Slot struct {
	listener *listener
	ip       *ipEntry
	tls      bool // admitted by a TLS listener
	claimed  bool // claimed for eviction
}

// TLS reports whether a TLS listener admitted the connection.
func (s *Slot) TLS() bool { return s.tls }

// Release frees the slot. Call it after the socket is closed. It does nothing on the zero value or on a slot that is
// already released.
func (s *Slot) Release() {
	if s.listener == nil {
		return
	}
	q := s.listener.quota
	q.beginUpdate()
	defer q.endUpdate()
	q.releaseSlot(s)
	*s = Slot{tls: s.tls}
	q.admitWaiters()
}

// takeSlot counts a new connection for the broker, the listener and the address.
func (q *Connections) takeSlot(l *listener, e *ipEntry) Slot {
	e.count++
	if e.count == 1 {
		q.ips.connected++
	}
	q.total++
	l.count++
	if l.tls {
		q.ssl++
	}
	return Slot{listener: l, ip: e, tls: l.tls}
}

// releaseSlot undoes takeSlot, and ends the slot's claim for eviction if it has one.
func (q *Connections) releaseSlot(s *Slot) {
	s.ip.count--
	if s.ip.count == 0 {
		q.ips.connected--
		q.ips.dropIfUnused(s.ip)
	}
	q.total--
	s.listener.count--
	if s.tls {
		q.ssl--
	}
	if s.claimed {
		q.unclaim(s)
	}
}
