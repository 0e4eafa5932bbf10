package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestTheStepThatAwaitsSlowClientsHasOneTimeoutThatIsLongEnough(t *testing.T) {
	for round, want := range map[time.Duration]string{time.Second: "2m", 20 * time.Second: "2m", 5 * time.Minute: "10m0s"} {
		g := groupOf("slow", &fleet.Tally{})
		g.Round = round
		g.History.service.withoutOutcome = 1
		advice := new(Ledger).withoutOutcome(g)[0]
		if strings.Count(advice, "timeout:") != 1 || !strings.HasSuffix(advice, "timeout: "+want+"}") {
			t.Errorf("advice for a round of %v = %s, want only the timeout %s", round, advice, want)
		}
	}
}
