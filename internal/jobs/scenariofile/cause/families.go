package cause

import (
	"slices"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/dualstack"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// This file names the per-IP overrides and ip quotas that cover only one address family of a group. Package denial does
// that for ACLs.

// bypassedAddressLimits names a lower limit that clients get around by their other family, if a condition expects a lockout.
func bypassedAddressLimits(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, u := range e.Unmet {
		if !u.ExpectsLockout() && !u.ExpectsDenials() {
			continue
		}
		connected := e.Groups.Where(func(g *verdict.Group) bool { return plan.Covers(u.Condition, g.Spec.Name) && g.Open > 0 })
		for _, key := range []string{kafkalimits.PerIPOverrides, kafkalimits.IPCreationRate} {
			bypassedBy := func(g *verdict.Group) (dualstack.Gap, bool) {
				gap, isMet := e.metGap(g, g.Spec.Broker, key)
				return gap, isMet && gap.Restricts
			}
			bypasses := findingsBy(connected, bypassedBy, func(gap dualstack.Gap, groups verdict.Groups) verdict.Finding {
				f := newFinding(verdict.CauseRoom, key, groups, nil, groups.Title()+" got in: "+gap.String())
				f.Condition = u.Condition
				f.IsWeak = true // it is no harm, and so not worth a line unless it is the cause
				f.IsLasting = true
				f.IsOfOneFamily = true
				return f
			})
			for i := range bypasses {
				found = appendOnce(found, &bypasses[i])
			}
		}
	}
	return found
}

// missingOverrideSentence is [Evidence.missingExceptionSentence] for a reached limit, if that is max.connections.per.ip.
func (e *Evidence) missingOverrideSentence(l *reachedLimit, harmed verdict.Groups) string {
	if l.key != kafkalimits.MaxPerIP {
		return ""
	}
	return e.missingExceptionSentence(harmed, l.broker, kafkalimits.PerIPOverrides)
}

// missingExceptionSentence names a higher limit that would have admitted harmed clients in their other family, or returns "".
func (e *Evidence) missingExceptionSentence(harmed verdict.Groups, broker, key string) string {
	var gap dualstack.Gap
	lacksException := func(g *verdict.Group) bool {
		var isMet bool
		gap, isMet = e.metGap(g, broker, key)
		return isMet && !gap.Restricts
	}
	if !slices.ContainsFunc(harmed, lacksException) {
		return ""
	}
	return "The other family has an exception: " + gap.String()
}

// metGap returns the override, or for that key the quota, that does not cover a family which a group has used.
func (e *Evidence) metGap(g *verdict.Group, broker, key string) (_ dualstack.Gap, isMet bool) {
	addresses := dualstack.GroupOf(e.Plan, g.Spec)
	if addresses == nil {
		return dualstack.Gap{}, false
	}
	gap, found := addresses.OverrideGap(e.State, broker)
	if key == kafkalimits.IPCreationRate {
		gap, found = addresses.QuotaGap(e.State)
	}
	return gap, found && g.UsedFamilyOf(gap.Missing.Addr())
}
