// Package wait sleeps and polls until a context ends.
package wait

import (
	"context"
	"time"
)

// Sleep waits for d. It returns ctx.Err() if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Until calls done, at least once, until it returns true or an error. The pause between calls doubles from first up to longest.
// If ctx ends, Until returns its cause.
func Until(ctx context.Context, first, longest time.Duration, done func() (bool, error)) error {
	for pause := first; ; pause = min(2*pause, longest) {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
	}
}

// PollEvery is the time between two calls of [Poll].
const PollEvery = 100 * time.Millisecond

// Poll calls done until it reports true, and a last time when the limit has passed. If ctx ends, Poll returns its cause.
func Poll(ctx context.Context, limit time.Duration, done func() (bool, error)) (bool, error) {
	return PollAt(ctx, PollEvery, limit, done)
}

// PollAt is like [Poll], with another pause between two calls.
func PollAt(ctx context.Context, pause, limit time.Duration, done func() (bool, error)) (bool, error) {
	deadline := time.Now().Add(limit)
	for {
		last := !time.Now().Before(deadline)
		if ok, err := done(); ok || err != nil || last {
			return ok, err
		}
		if Sleep(ctx, min(pause, time.Until(deadline))) != nil {
			return false, context.Cause(ctx)
		}
	}
}
