package scenariofile

import (
	"context"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/cause"
)

// limitsReading is the limits of a broker at one time.
type limitsReading struct {
	at     time.Time
	limits *cause.Limits // nil if they could not be read
}

// holdQueues tells the ledger which groups' queues are stuck behind a full limit on each of their brokers. If one broker
// has room, the queued clients might have connected to it.
func (r *run) holdQueues(ctx context.Context) {
	for _, g := range r.ledger.StuckQueues() {
		mayHaveRoom := func(broker string) bool {
			limits := r.recentLimits(ctx, broker)
			return limits == nil || !limits.IsFull(g.Spec.Listener.Name)
		}
		if !slices.ContainsFunc(r.plan.BrokersOf(g.Spec), mayHaveRoom) {
			r.ledger.HoldQueue(g)
		}
	}
}

// recentLimits reads a broker's limits, but at most once between two inspections, because that lists all its sockets.
func (r *run) recentLimits(ctx context.Context, broker string) *cause.Limits {
	if time.Since(r.limitsRead[broker].at) > inspectEvery {
		limits, _ := r.brokers.readLimits(ctx, broker, r.timeline.Dynamic(broker)) // nil after an error
		r.limitsRead[broker] = limitsReading{at: time.Now(), limits: limits}
	}
	return r.limitsRead[broker].limits
}
