package observe

import (
	"context"
	"sync"
	"time"
)

// How long a sample waits for a reading, and for the retry of one that failed.
const (
	readingWait = 5 * time.Second
	retryWait   = 500 * time.Millisecond
)

// poll repeats a reading in the background, so that one that hangs delays a single sample. One goroutine calls its methods.
type poll[T any] struct {
	done    chan polled[T] // nil if no reading is under way
	started time.Time

	value T // of the last reading that succeeded
	at    time.Time
	err   error // why value is not current
}

type polled[T any] struct {
	value T
	at    time.Time
	err   error
}

// silenceError is how long a reading has been under way. It matches [context.DeadlineExceeded].
type silenceError time.Duration

func (e silenceError) Error() string {
	return "no response for " + time.Duration(e).Round(time.Second).String()
}

func (silenceError) Unwrap() error { return context.DeadlineExceeded }

// start begins a reading, unless the result of the last one has not been taken.
func (p *poll[T]) start(running *sync.WaitGroup, read func() (T, error)) {
	if p.done != nil {
		return
	}
	done := make(chan polled[T], 1)
	p.done, p.started = done, time.Now()
	running.Go(func() {
		value, err := read()
		done <- polled[T]{value, time.Now(), err}
	})
}

// wait takes the result of the reading that is under way, if it comes in time.
func (p *poll[T]) wait(ctx context.Context) {
	if p.done == nil {
		return
	}
	limit := readingWait
	if p.err != nil {
		limit = retryWait
	}
	ctx, cancel := context.WithDeadline(ctx, p.started.Add(limit))
	defer cancel()
	select {
	case r := <-p.done:
		p.take(r)
	case <-ctx.Done():
		if len(p.done) > 0 {
			p.take(<-p.done)
		} else if waited := time.Since(p.started); p.err == nil || waited >= readingWait {
			p.err = silenceError(waited)
		}
	}
}

func (p *poll[T]) take(r polled[T]) {
	if p.done, p.err = nil, r.err; r.err == nil {
		p.value, p.at = r.value, r.at
	}
}
