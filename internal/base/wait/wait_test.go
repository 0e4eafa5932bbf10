package wait

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntilDoublesItsPauseAndReturnsWhyTheContextEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause := errors.New("too late")
		ctx, cancel := context.WithTimeoutCause(t.Context(), 10, cause)
		defer cancel()
		var calls []time.Duration
		start := time.Now()
		err := Until(ctx, 1, 3, func() (bool, error) { calls = append(calls, time.Since(start)); return false, nil })
		if want := []time.Duration{0, 1, 3, 6, 9}; !errors.Is(err, cause) || !slices.Equal(calls, want) {
			t.Errorf("Until = %v after calls at %v, want %v after %v", err, calls, cause, want)
		}
		if err := Until(ctx, 1, 3, func() (bool, error) { return true, nil }); err != nil {
			t.Errorf("Until of a true condition after the context ended = %v, want nil", err)
		}
	})
}
