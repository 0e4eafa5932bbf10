package cause

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// namedReason is a close reason that stands for a config.
type namedReason struct {
	closeRule
	kind    verdict.CauseKind
	worsens []condition.Family // nil if it keeps clients out
}

// namedReasons returns the close reasons that name a config. The one that names a quota is [addressRateReason].
func namedReasons() []namedReason {
	wasDropped := func(g *verdict.Group) bool { return closesOf(g) > 0 }
	wasClosed := func(g *verdict.Group) bool { return wasDropped(g) || wasRefusedByBroker(g) }
	hadSession := func(g *verdict.Group) bool { return wasDropped(g) && g.Spec.UsesSASL() }
	return []namedReason{
		{closeRule{kafkalimits.MaxPerIP, "per_ip_limit", wasRefusedByBroker}, verdict.CauseLimit, nil},
		{closeRule{kafkalimits.MaxConnections, "evicted_max_connections", wasClosed}, verdict.CauseLimit, nil},
		{closeRule{kafkalimits.MaxSSLConnections, "evicted_max_ssl_connections", wasClosed}, verdict.CauseLimit, nil},
		{closeRule{requestSizeConfig, "oversize_frame", wasClosed}, verdict.CauseConfig, nil},
		{closeRule{plan.SessionConfig, "session_expired", hadSession}, verdict.CauseConfig, harmsOfDrops()},
		{closeRule{plan.IdleConfig, "idle", wasClosed}, verdict.CauseConfig, harmsOfDrops()},
	}
}

// countedCloses names the config behind each close reason, for the groups that it can have hit. Brokers do not count by
// group, so any other finding is the better cause.
func countedCloses(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, r := range namedReasons() {
		configOf := func(g *verdict.Group) (brokerConfig, bool) {
			broker, isCounted := e.closingBroker(g, r.reason)
			if !isCounted || !r.canHit(g) {
				return brokerConfig{}, false
			}
			if r.config == kafkalimits.MaxPerIP && e.hasOverride(broker, g) {
				return e.configOf(broker, g, kafkalimits.PerIPOverrides), true
			}
			c := e.configOf(broker, g, r.config)
			return c, c.Value != "" || r.kind != verdict.CauseLimit // a limit that is not set closes nothing
		}
		found = append(found, findingsBy(e.Groups, configOf, func(c brokerConfig, harmed verdict.Groups) verdict.Finding {
			f := e.configFinding(c, harmed,
				fmt.Sprintf("%s lost connections, and %s because of %s", harmed.Title(), e.describeCloses(r.reason), c))
			f.Kind, f.Worsens, f.Brokers = r.kind, r.worsens, e.Closes.Brokers[r.reason]
			f.MayEvict = r.kind == verdict.CauseLimit && r.config != kafkalimits.MaxPerIP
			f.IsWeak, f.IsLastResort = true, true
			return f
		})...)
	}
	return found
}

// closingBroker returns the first of a group's brokers that has counted a close reason.
func (e *Evidence) closingBroker(g *verdict.Group, reason string) (string, bool) {
	for _, broker := range e.Closes.Brokers[reason] {
		if e.Plan.DependsOn(g.Spec, broker) {
			return broker, true
		}
	}
	return "", false
}

func (e *Evidence) describeCloses(reason string) string {
	return nameBrokers(e.Closes.Brokers[reason]) + " closed " + textfmt.Plural(e.Closes.Counts[reason], "connection")
}

// hasOverride reports whether a broker has a limit of its own for one of a group's addresses.
func (e *Evidence) hasOverride(broker string, g *verdict.Group) bool {
	overridden := slices.Collect(maps.Keys(e.Plan.Overrides(e.State, broker)))
	if len(overridden) == 0 {
		return false
	}
	clients := e.addressesOf(g)
	return slices.ContainsFunc(overridden, func(address netip.Addr) bool { return clients[address] > 0 })
}
