package scenariofile

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
)

// quotaFindings names the byte rate quotas that throttle groups. A library does not report that it is throttled, so its
// quota counts if the group has suffered.
func (r *run) quotaFindings() []verdict.Finding {
	type use struct {
		quota  plan.Quota
		rate   float64
		demand float64
		since  *plan.Step
	}
	var uses []use
	harmed := map[use]verdict.Groups{}
	for _, g := range r.groups() {
		quota, rate, isSet := r.plan.ByteRateQuota(r.state, g.Spec)
		needsMore := g.HidesThrottling() && r.plan.ExceedsQuota(r.state, g.Spec)
		mayBeThrottled := g.WasThrottled() || needsMore || plan.IsReal(g.Spec) && r.hasSuffered(g)
		if !isSet || !mayBeThrottled {
			continue
		}
		u := use{quota, rate, r.plan.ByteRateDemand(r.state, g.Spec, 0), r.byteRateSince(g)}
		if harmed[u] == nil {
			uses = append(uses, u)
		}
		harmed[u] = append(harmed[u], g)
	}
	var found []verdict.Finding
	for _, u := range uses {
		groups := harmed[u]
		isKnown := u.demand > u.rate || slices.ContainsFunc(groups, (*verdict.Group).WasThrottled)
		verb := "ran into"
		if !isKnown {
			verb = "may have run into"
		}
		demand := ""
		if u.demand > 0 {
			demand = fmt.Sprintf("The file's records need %.0f bytes a second of it, without headers", u.demand)
		}
		since, origin := quotaOrigin(u.since, u.quota)
		f := newFinding(verdict.CauseQuota, u.quota.Name, groups, since, fmt.Sprintf("%s %s the quota of %s: %s=%s",
			groups.Title(), verb, u.quota.Entity(), u.quota.Name, strconv.FormatFloat(u.rate, 'f', -1, 64)), demand, origin)
		f.IsCertain = slices.ContainsFunc(groups, r.hasSuffered)
		f.IsWeak = !isKnown
		found = append(found, f)
	}
	return found
}
