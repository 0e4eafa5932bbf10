package metadata

import (
	"context"
	"sync"
)

// CatchUp waits until the image has every change that any broker acknowledged before the call. Without it, a caller
// could base a decision on metadata that another broker has already changed. With a private log it returns immediately.
// While the log is unreachable, it waits until ctx ends or the store stops.
func (s *Store) CatchUp(ctx context.Context) error {
	if s.log.remote == nil {
		return nil
	}
	waitCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)() //nolint:contextcheck // closing the store also ends the wait
	var end int64
	err := s.log.retryUntilReachable(waitCtx, s.logger, func(ctx context.Context) (err error) {
		end, err = s.log.endOffset(ctx)
		return err
	})
	for err == nil {
		published := s.newImage.next()
		if s.Image().offset >= end {
			return nil
		}
		select {
		case <-published:
		case <-waitCtx.Done():
			err = waitCtx.Err()
		}
	}
	switch {
	case s.ctx.Err() != nil:
		return s.stopErr()
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return err
}

// imageNotifier wakes the goroutines that wait for a new image. The zero value is ready to use. It is safe for
// concurrent use.
type imageNotifier struct {
	mu      sync.Mutex
	changed chan struct{} // nil until next is called
}

// next returns a channel that is closed by the next call of notify.
func (n *imageNotifier) next() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.changed == nil {
		n.changed = make(chan struct{})
	}
	return n.changed
}

func (n *imageNotifier) notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.changed != nil {
		close(n.changed)
		n.changed = nil
	}
}
