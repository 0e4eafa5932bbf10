package network

import "sync"

// handshakeLimiter bounds the number of TLS handshakes that use the CPU at the same time. A handshake releases its
// token while it waits for its peer, so silent peers delay no other handshake. A handshake that is resuming takes
// priority over one that has not started, because it is closer to its end and already has a goroutine. It is safe for
// concurrent use.
type handshakeLimiter struct {
	mu         sync.Mutex
	freeTokens int
	resuming   []chan struct{}
	notStarted []func()
}

// start runs handshake on a new goroutine as soon as a token is free. The goroutine starts with that token held. start
// does not block.
func (l *handshakeLimiter) start(handshake func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.freeTokens == 0 {
		l.notStarted = append(l.notStarted, handshake)
		return
	}
	l.freeTokens--
	go handshake()
}

// acquire blocks until a resuming handshake gets a token.
func (l *handshakeLimiter) acquire() {
	l.mu.Lock()
	if l.freeTokens > 0 {
		l.freeTokens--
		l.mu.Unlock()
		return
	}
	granted := make(chan struct{})
	l.resuming = append(l.resuming, granted)
	l.mu.Unlock()
	<-granted
}

// release passes a token to the next waiting handshake, or marks it as free.
func (l *handshakeLimiter) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.resuming) > 0:
		close(l.resuming[0])
		l.resuming[0] = nil
		l.resuming = l.resuming[1:]
	case len(l.notStarted) > 0:
		go l.notStarted[0]()
		l.notStarted[0] = nil
		l.notStarted = l.notStarted[1:]
	default:
		l.freeTokens++
	}
}
