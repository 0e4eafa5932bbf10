package run

import (
	"errors"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/runner"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestARunEndsWithTheKIPsThatTheTargetIsNotKnownToHave(t *testing.T) {
	all := []string{"KIP-1015", "kip-1276", "kip-1324", "kip-1329", "limits"}
	for target, want := range map[stage.Product]int{
		{}:               0,
		{Kafka: "4.4.0"}: 3,
		{Kafka: "4.3.0"}: 4,
		{Kafka: "4.4.0", Implements: "kip-1015,kip-1329=95"}: 1,
	} {
		notes := untestedKIPs(target, all)
		if len(notes) != want {
			t.Errorf("untestedKIPs(%+v) = %q, want %d notes", target, notes, want)
		}
		var out strings.Builder
		if err := endWithNotes(&out, nil, notes); err != nil || strings.Count(out.String(), "--implements") != want {
			t.Errorf("a run that passed ends with %q and %v, want %d notes and no error", out.String(), err, want)
		}
		err := endWithNotes(&out, runner.ErrNothingTried, notes)
		if !errors.Is(err, runner.ErrNothingTried) || strings.Count(err.Error(), "--implements") != want {
			t.Errorf("a run that tried nothing ends with %v, want its error and %d notes", err, want)
		}
	}
}
