package verdict

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/dualstack"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file is about groups that have addresses of both families.

// noteFamilies records which families the running groups have used in a step that has passed.
func (l *Ledger) noteFamilies() {
	l.families.Begin(l.step)
	for _, g := range l.Groups() {
		if g.stopped {
			continue
		}
		hasWritten := g.behaves(fleet.Produce) && g.Counts[fleet.CountRecords] > 0
		l.families.Add(g.Spec, dualstack.Use{
			Dialled: g.Health.Dialled, Connected: g.Health.Connected,
			WasDenied: g.Counts[fleet.CountDenied] > 0, WasServed: g.Working > 0 || hasWritten,
		})
	}
}

// NoteACLs records all ACLs of a broker, after a program may have changed them.
func (l *Ledger) NoteACLs(broker string, acls []acl.Binding) { l.families.NoteACLs(broker, acls) }

// UsedFamilyOf reports whether the group had a connection or an attempt in the family of an address during the step. It is
// true for both families if it had none.
func (g *Group) UsedFamilyOf(address netip.Addr) bool {
	used := g.Health.Dialled
	used.AddAll(g.Health.Connected)
	return used == cidr.Families{} || used.Has(address)
}

// mayHaveDrawnBadly reports whether an attempt of a model has failed or hangs that could have succeeded in its other family.
func (g *Group) mayHaveDrawnBadly() bool {
	if !g.drawMayDecide {
		return false
	}
	hangs := func(wait time.Duration) bool { return wait >= maxNormalWait }
	return g.Counts[fleet.CountRefused] > 0 || slices.ContainsFunc(g.Pending[fleet.ConnectLatency], hangs)
}

const reasonDraw = "a draw between IPv4 and IPv6 decides how long its connections take"

// withBadDraws widens an observation of working by the models that could work after other draws.
func (all Groups) withBadDraws(o condition.Observation) condition.Observation {
	for _, g := range all {
		if g.mayHaveDrawnBadly() {
			o.High += float64(g.NotWorking())
		}
	}
	return o
}

// drawsMayDelayWork returns a gap for the metric working, which names the model that [Groups.withBadDraws] has left
// undecided.
//
// Example: until: {working: 100%} for librdkafka, if the listener binds only IPv4. Some applications draw IPv6 many times.
func drawsMayDelayWork(q *evaluation, g *Group) *condition.Gap {
	if !q.Metric.Is(condition.Working) || !g.mayHaveDrawnBadly() || g.NotWorking() == 0 {
		return nil
	}
	why := fmt.Sprintf("group %s is a model, and %s", g.Spec.Name, reasonDraw)
	return &condition.Gap{Why: why, Low: q.observed.Low, High: q.observed.High, Model: g.Spec.Name}
}
