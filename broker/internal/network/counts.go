package network

import (
	"net/netip"
	"slices"
)

// ListenerCounts is a snapshot of one listener's gauges and counters.
type ListenerCounts struct {
	Listener *Listener
	Bound    netip.AddrPort
	// Threads is the number of loops that take new connections.
	Threads int
	// Loops lists the active loops, followed by those that a resize is retiring.
	Loops []LoopCounts
	// Established counts registered connections, including those in their TLS handshake.
	Established int64
	// Handshaking counts connections that have not finished their TLS handshake.
	Handshaking int64
	// Accepted counts the sockets returned by accept(2). Each of them is also counted in Admitted or Refused, except
	// one that is still waiting for admission (see Held).
	Accepted, Admitted, Refused uint64
	// RefusedFor counts refused sockets, indexed by [Reason].
	RefusedFor []uint64
	// Ended counts admitted connections that have closed, for any reason.
	Ended uint64
	// Queued counts admitted sockets that no loop has registered yet.
	Queued int64
	// Held is 1 while the acceptor is admitting or queueing a socket, and otherwise 0.
	Held int64
	// Throttled counts refused sockets that are kept open for their throttle time, because their address exceeds its
	// connection rate quota.
	Throttled int64
	// FilePauses counts the times that the acceptor paused because it ran out of file descriptors.
	FilePauses uint64
	// Handshakes counts successful TLS handshakes. HandshakeFailures counts those that began with a complete
	// ClientHello and then failed with a TLS error. A client that disconnects is not counted as a failure.
	Handshakes, HandshakeFailures uint64
	// Closed counts closed connections and refused sockets, indexed by [Reason].
	Closed []uint64
	// BytesIn and BytesOut are totals over all connections, open and closed.
	BytesIn, BytesOut uint64
}

// LoopCounts holds the gauges of one loop, the equivalent of Kafka's network processor.
type LoopCounts struct {
	Processor   int32
	Connections int64
	// Idle is the fraction of time in which the loop was idle, from 0 to 1, over roughly the last 30 to 60 seconds.
	Idle float64
}

// Counts returns the counters of each listener, in the order in which the listeners were added. Each value is exact,
// but they are not read atomically together.
func (s *Server) Counts() []ListenerCounts {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := make([]ListenerCounts, 0, len(s.listeners))
	for _, l := range s.listeners {
		counts = append(counts, l.counts())
	}
	return counts
}

// counts returns a snapshot of the listener's gauges and counters. The byte totals include the loops that Resize has
// retired.
func (l *listener) counts() ListenerCounts {
	counts := ListenerCounts{
		Listener:          &l.Listener,
		Bound:             l.boundAddr,
		Established:       l.established.Load(),
		Handshaking:       l.handshaking.Load(),
		Accepted:          l.accepted.Load(),
		Admitted:          l.admitted.Load(),
		Ended:             l.ended.Load(),
		Queued:            l.queued.Load(),
		Held:              l.held.Load(),
		FilePauses:        l.descriptorPauses.Load(),
		Handshakes:        l.handshakes.Load(),
		HandshakeFailures: l.handshakeFailures.Load(),
		Throttled:         int64(l.throttled.count()),
		Closed:            make([]uint64, reasonCount),
		RefusedFor:        make([]uint64, reasonCount),
	}
	for i := range l.closed {
		counts.Closed[i] = l.closed[i].Load()
		counts.RefusedFor[i] = l.refused[i].Load()
		counts.Refused += counts.RefusedFor[i]
	}
	counts.Threads = len(*l.loops.Load())
	l.mu.Lock()
	defer l.mu.Unlock()
	counts.BytesIn, counts.BytesOut = l.retiredBytesIn, l.retiredBytesOut
	now := l.server.clock.now()
	for _, lp := range slices.Concat(*l.loops.Load(), l.retiringLoops) {
		counts.Loops = append(counts.Loops, LoopCounts{
			Processor: lp.processor, Connections: lp.conns.Load(), Idle: lp.idleRatio(now),
		})
		counts.BytesIn += uint64(lp.bytesIn.Load())
		counts.BytesOut += uint64(lp.bytesOut.Load())
	}
	return counts
}
