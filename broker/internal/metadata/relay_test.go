package metadata

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// relay is a TCP proxy on loopback that simulates a network partition. It can either stall all data until it is healed,
// or close every connection.
type relay struct {
	mu        sync.Mutex
	flowing   chan struct{} // a closed channel while data may flow; replaced by an open channel to stall the data
	refuse    bool          // new connections are closed immediately
	listeners map[string]net.Listener
	conns     map[net.Conn]struct{}
	ended     chan struct{}
	work      sync.WaitGroup
}

func newRelay(tb testing.TB) *relay {
	tb.Helper()
	r := &relay{flowing: make(chan struct{}), listeners: map[string]net.Listener{}, conns: map[net.Conn]struct{}{}, ended: make(chan struct{})}
	close(r.flowing)
	tb.Cleanup(func() {
		close(r.ended)
		r.mu.Lock()
		for _, l := range r.listeners {
			_ = l.Close()
		}
		for c := range r.conns {
			_ = c.Close()
		}
		r.mu.Unlock()
		r.work.Wait()
	})
	return r
}

// through returns options with which a store reaches its log through the relay.
func (r *relay) through(o Options) Options {
	o.Remote.Client = append(o.Remote.Client, kgo.Dialer(r.dial))
	return o
}

// dial connects to addr through the relay.
func (r *relay) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	r.mu.Lock()
	l := r.listeners[addr]
	if l == nil {
		var err error
		if l, err = new(net.ListenConfig).Listen(ctx, network, "127.0.0.1:0"); err != nil {
			r.mu.Unlock()
			return nil, err
		}
		r.listeners[addr] = l
		r.work.Go(func() { r.accept(l, addr) })
	}
	r.mu.Unlock()
	return new(net.Dialer).DialContext(ctx, network, l.Addr().String())
}

func (r *relay) accept(l net.Listener, addr string) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		r.work.Go(func() {
			defer near.Close()
			if !r.track(near) {
				return
			}
			defer r.untrack(near)
			far, err := net.Dial("tcp", addr)
			if err != nil {
				return
			}
			defer far.Close()
			if !r.track(far) {
				return
			}
			defer r.untrack(far)
			var both sync.WaitGroup
			both.Go(func() { r.pump(far, near) })
			both.Go(func() { r.pump(near, far) })
			both.Wait()
		})
	}
}

// track registers a connection. It returns false if the relay is refusing connections.
func (r *relay) track(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refuse {
		return false
	}
	r.conns[c] = struct{}{}
	return true
}

func (r *relay) untrack(c net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, c)
}

// pump copies data in one direction, and stalls while the relay is cut.
func (r *relay) pump(to, from net.Conn) {
	defer to.Close()
	defer from.Close()
	b := make([]byte, 64<<10)
	for {
		n, err := from.Read(b)
		r.mu.Lock()
		flowing := r.flowing
		r.mu.Unlock()
		select {
		case <-flowing:
		case <-r.ended:
			return
		}
		if n > 0 {
			if _, err = to.Write(b[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// cut stalls all data or, if reset is true, closes all connections and refuses new ones.
func (r *relay) cut(reset bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !reset {
		r.flowing = make(chan struct{})
		return
	}
	r.refuse = true
	for c := range r.conns {
		_ = c.Close()
	}
}

func (r *relay) heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refuse = false
	select {
	case <-r.flowing:
	default:
		close(r.flowing)
	}
}
