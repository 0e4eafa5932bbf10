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
