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

// Poll repeats a reading in the background, so that one that hangs delays a single sample. One goroutine calls its methods.
type Poll[T any] struct {
	Done    chan polled[T] // nil if no reading is under way
	started time.Time

	Value T // of the last reading that succeeded
	At    time.Time
	Err   error // why value is not current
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

// Start begins a reading, unless the result of the last one has not been taken.
func (p *Poll[T]) Start(running *sync.WaitGroup, read func() (T, error)) {
	if p.Done != nil {
		return
	}
	done := make(chan polled[T], 1)
	p.Done, p.started = done, time.Now()
	running.Go(func() {
		value, err := read()
		done <- polled[T]{value, time.Now(), err}
	})
}

// Wait takes the result of the reading that is under way, if it comes in time.
func (p *Poll[T]) Wait(ctx context.Context) {
	if p.Done == nil {
		return
	}
	limit := readingWait
	if p.Err != nil {
		limit = retryWait
	}
	ctx, cancel := context.WithDeadline(ctx, p.started.Add(limit))
	defer cancel()
	select {
	case r := <-p.Done:
		p.take(r)
	case <-ctx.Done():
		if len(p.Done) > 0 {
			p.take(<-p.Done)
		} else if waited := time.Since(p.started); p.Err == nil || waited >= readingWait {
			p.Err = silenceError(waited)
		}
	}
}

func (p *Poll[T]) take(r polled[T]) {
	if p.Done, p.Err = nil, r.err; r.err == nil {
		p.Value, p.At = r.value, r.at
	}
}
