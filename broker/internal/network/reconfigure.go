package network

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

var (
	errStopped    = errors.New("server is shut down")
	errNoListener = errors.New("no such listener")
)

// Bound is a listener that is bound and listening, but not served yet. The caller must call either Serve or Discard.
// Any call after the first does nothing.
type Bound struct {
	listener *listener
	done     bool
}

// Bind creates a listener's socket and loops, and starts to listen. It is the part of [Server.Listen] that can fail
// while the server is running. The work is done by Server.bind; Bind adds the listener's name to any error.
func (s *Server) Bind(config Listener) (*Bound, error) {
	added, err := s.bind(config)
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", config.Name, err)
	}
	return &Bound{listener: added}, nil
}

// Addr returns the address to which the socket is bound.
func (b *Bound) Addr() netip.AddrPort { return b.listener.boundAddr }

// Serve adds the listener to the server. It is served from [Server.Start] on, or immediately if the server has started.
// If the server has been shut down, Serve discards the listener and returns an error.
func (b *Bound) Serve() error {
	s := b.listener.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.done {
		return nil
	}
	b.done = true
	if s.stopped {
		b.listener.closeUnstarted()
		return errStopped
	}
	s.setListeners(append(slices.Clone(s.listeners), b.listener))
	if limits := s.options.Limits; limits != nil {
		limits.AddListener(b.listener.Name, b.listener.Protocol.TLS())
	}
	if s.started {
		b.listener.start()
		// With a second listener, the inter-broker listener becomes exempt from the broker-wide limits. That changes
		// which loops must evict connections.
		s.requestEvictionCheck()
	}
	return nil
}

// Discard closes the listener. Clients that have already connected get a reset.
func (b *Bound) Discard() {
	if !b.done {
		b.done = true
		b.listener.cancel()
		b.listener.closeUnstarted()
	}
}

// setListeners replaces the list of listeners. s.mu must be held.
func (s *Server) setListeners(listeners []*listener) {
	s.listeners = listeners
	s.listenerSnapshot.Store(&listeners)
}

// Remove closes a listener's socket and removes the listener from the server's counts and limits, which frees its name
// and port. Its connections stay open until the caller calls the returned function, which closes them with
// [ReasonListenerChanged].
func (s *Server) Remove(name string) (finish func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.listeners, func(l *listener) bool { return l.Name == name })
	if i < 0 || s.stopped {
		return nil, fmt.Errorf("remove listener %s: %w", name, errNoListener)
	}
	l := s.listeners[i]
	s.setListeners(slices.Delete(slices.Clone(s.listeners), i, i+1))
	l.removed.Store(true)
	defer func() {
		if limits := s.options.Limits; limits != nil {
			// This runs last, after l.cancel, so that an acceptor that waits for a slot is cancelled before it can get
			// ErrNoListener.
			limits.RemoveListener(name)
			s.requestEvictionCheck() // the inter-broker listener may no longer be protected
		}
	}()
	if !s.started {
		l.cancel()
		l.closeUnstarted()
		return func() {}, nil
	}
	s.removed = append(s.removed, l)
	l.cancel()
	_ = l.socket.Close()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.removed = slices.DeleteFunc(slices.Clone(s.removed), func(o *listener) bool { return o == l })
		l.stopLoops()
	}, nil
}

// stopLoops asks all loops of the listener to close their connections and exit.
func (l *listener) stopLoops() {
	l.mu.Lock()
	loops := slices.Concat(*l.loops.Load(), l.retiringLoops)
	l.mu.Unlock()
	for _, lp := range loops {
		lp.stop()
	}
}

// Resize changes a listener's number of loops (num.network.threads). Surplus loops take no new connections. Calling the
// returned function stops them and closes their connections, as Kafka does. That function is never nil, even with an
// error.
func (s *Server) Resize(name string, threads int) (finish func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.listeners, func(l *listener) bool { return l.Name == name })
	if i < 0 || s.stopped || threads < 1 {
		return func() {}, fmt.Errorf("resize listener %s to %d threads: %w", name, threads, errNoListener)
	}
	l := s.listeners[i]
	loops := *l.loops.Load()
	if threads >= len(loops) {
		added, err := l.newLoops(threads - len(loops))
		if err != nil {
			return func() {}, fmt.Errorf("resize listener %s: %w", name, err)
		}
		if s.started {
			for _, lp := range added {
				s.running.Add(1)
				go lp.run()
			}
		}
		grown := slices.Concat(loops, added)
		l.loops.Store(&grown)
		return func() {}, nil
	}
	kept, retiring := slices.Clone(loops[:threads]), loops[threads:]
	if !s.started {
		l.loops.Store(&kept)
		for _, lp := range retiring {
			lp.closeDescriptors()
		}
		return func() {}, nil
	}
	l.mu.Lock()
	l.loops.Store(&kept)
	l.retiringLoops = append(l.retiringLoops, retiring...)
	l.mu.Unlock()
	return func() {
		for _, lp := range retiring {
			lp.stop()
		}
	}, nil
}

// loopStopped does nothing unless lp is a loop that Resize has taken out of use. It removes such a loop from
// l.retiringLoops, and adds the loop's byte counts to the retired bytes, so that the listener's totals keep them.
func (l *listener) loopStopped(lp *loop) {
	l.mu.Lock()
	i := slices.Index(l.retiringLoops, lp)
	if i >= 0 {
		l.retiringLoops = slices.Delete(l.retiringLoops, i, i+1)
		l.retiredBytesIn += uint64(lp.bytesIn.Load())
		l.retiredBytesOut += uint64(lp.bytesOut.Load())
	}
	l.mu.Unlock()
}
