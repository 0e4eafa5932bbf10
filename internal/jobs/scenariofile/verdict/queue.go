package verdict

import (
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file is about clients that have not started. Those that parallel queues behind a full limit are held by that
// limit: they count as waiting, as they would without parallel.

// StuckQueues returns the groups in which parallel holds clients back behind attempts that are all overdue.
func (l *Ledger) StuckQueues() Groups {
	hasQueue := false
	for name, t := range l.Tallies {
		hasQueue = hasQueue || t.NotDue > 0 && l.plan.Group(name).Parallel > 0
	}
	if !hasQueue {
		return nil
	}
	return l.Groups().Where(func(g *Group) bool { return g.flight.isQueueStuck })
}

// HoldQueue records that a full limit holds the queue of a group, until one of its clients gets a connection.
func (l *Ledger) HoldQueue(g *Group) {
	h := l.history(g.Spec.Name)
	h.isQueueHeld = true
	h.service.unserved += g.NotDue
	g.countQueueAsWaiting()
}

// applyHold counts the queue of a held group as waiting in a new period.
func (l *Ledger) applyHold(period *Group) {
	h := l.history(period.Spec.Name)
	h.isQueueHeld = h.isQueueHeld && period.Counts[fleet.CountOpened] == 0
	if h.isQueueHeld {
		period.countQueueAsWaiting()
	}
}

// countQueueAsWaiting changes the group's tally, so that the queued clients have waited as long as the first in line.
func (g *Group) countQueueAsWaiting() {
	queued := g.NotDue
	longest := slices.Max(append([]time.Duration{0}, g.waits()...))
	waits := slices.Repeat([]time.Duration{longest}, queued)
	g.NotDue = 0
	g.Waiting += queued
	g.Undecided = max(g.Undecided-queued, 0)
	unanswered := min(g.Health.Unanswered, queued)
	g.Health.Unanswered -= unanswered
	g.Health.Unserved += unanswered
	if !g.stalls() {
		g.Pending[fleet.AdmissionLatency] = slices.Concat(g.Pending[fleet.AdmissionLatency], waits)
	}
	if g.Spec.App != nil || g.stalls() {
		g.Health.Waits = slices.Concat(g.Health.Waits, waits)
	}
}

// CountStarted records how many clients have started. A later step may disconnect them.
func (l *Ledger) CountStarted() {
	for _, g := range l.Groups() {
		if !g.stopped {
			l.started[g.Spec.Name] = max(l.started[g.Spec.Name], g.StartedClients())
		}
	}
}
