package outcome

import (
	"errors"
	"strings"
	"testing"
)

func TestAnErrorMakesEveryVerdictInconclusiveExceptAFailure(t *testing.T) {
	err := errors.New("disk full")
	for v, want := range map[Verdict]Outcome{
		{Outcome: Passed, Partial: true}:        Inconclusive,
		{Outcome: Skipped}:                      Inconclusive,
		{Outcome: Inconclusive, Degraded: true}: Inconclusive,
		{Outcome: Failed}:                       Failed,
	} {
		got := v.WithError(err)
		if !strings.Contains(got.Reason, err.Error()) || got != (Verdict{Outcome: want, Reason: got.Reason}) {
			t.Errorf("%+v.WithError(%v) = %+v, want only %s and the error", v, err, got, want)
		}
		if got := v.WithError(nil); got != v {
			t.Errorf("%+v.WithError(nil) = %+v, want no change", v, got)
		}
	}
}
