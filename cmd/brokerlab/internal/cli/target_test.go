package cli

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
)

func TestErrorGetsTheMatchingHint(t *testing.T) {
	o := BootstrapOptions{Observes: true}
	for _, err := range []error{context.DeadlineExceeded, &ExitError{Code: 2, Err: context.DeadlineExceeded}} {
		if got := o.explain(err); !strings.Contains(got.Error(), "at a connection limit") || !errors.Is(got, context.DeadlineExceeded) {
			t.Errorf("explain(%v) = %v, want the error and a hint", err, got)
		}
	}
	for _, err := range []error{syscall.ENOSPC, Usage("invalid")} {
		if got := o.explain(err); got.Error() != err.Error() {
			t.Errorf("explain(%v) = %v, want no hint", err, got)
		}
	}
}
