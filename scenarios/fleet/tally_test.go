package fleet_test

import (
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestLastOutcomeIsThatOfTheLastError(t *testing.T) {
	total := fleet.NewTally()
	for i, period := range []struct {
		tally fleet.Tally
		want  fleet.Outcome
	}{
		{fleet.Tally{LastError: "no listener", LastOutcome: fleet.Refused}, fleet.Refused},
		{fleet.Tally{}, fleet.Refused},
		{fleet.Tally{LastError: "MESSAGE_TOO_LARGE"}, ""},
	} {
		total.Extend(&period.tally)
		if total.LastOutcome != period.want {
			t.Errorf("LastOutcome after period %d = %q, want %q", i, total.LastOutcome, period.want)
		}
	}
}
