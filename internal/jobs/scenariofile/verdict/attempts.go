package verdict

import (
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Attempts counts the connection attempts of a group between two readings.
type Attempts struct {
	At time.Time // of the later reading
	// Count leaves out the attempts that have turned out not to reach a broker. It is negative if they began earlier.
	Count int
}

// logAttempts records the attempts of a period that ends now.
func (l *Ledger) logAttempts(period *Group, now time.Time) {
	count := period.Counts[fleet.CountAttempts] - period.Counts[fleet.CountTimeouts]
	if period.FoundNoListener() {
		count -= period.Counts[fleet.CountRefused]
	}
	if name := period.Spec.Name; count != 0 {
		l.attemptLog[name] = append(l.attemptLog[name], Attempts{At: now, Count: count})
	}
}

// FoundNoListener reports whether the group's last failed attempt was refused by the kernel, and not by a broker.
func (g *Group) FoundNoListener() bool { return g.LastOutcome == fleet.Refused }
