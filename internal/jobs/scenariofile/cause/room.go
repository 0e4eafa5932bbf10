package cause

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/peaks"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// limitsWithRoom names the limit that clients came nearest to, if a condition expects a lockout and there was none.
func limitsWithRoom(e *Evidence) []verdict.Finding {
	change := e.latestChange()
	if change != nil && !setsConnectionLimit(change) || e.hasAddressRate() {
		return nil // the condition may be about that
	}
	var found []verdict.Finding
	for _, u := range e.Unmet {
		if !u.ExpectsLockout() {
			continue
		}
		groups := e.Groups.Where(func(g *verdict.Group) bool { return plan.Covers(u.Condition, g.Spec.Name) && g.Open > 0 })
		nearest := e.nearestLimit(groups)
		if nearest == nil || slices.ContainsFunc(groups, (*verdict.Group).LacksConnections) {
			continue
		}
		// Any metric but refused can also expect a failed login or a timer.
		metric := u.Condition.Metric.Family
		cameNear := metric != condition.Dropped && slices.ContainsFunc(groups, hasTriedToConnect) && shareOf(nearest) >= 0.5
		isAboutLimit := metric == condition.Refused || change != nil || cameNear
		why := whyNotKeptOut(nearest, groups)
		if !isAboutLimit || why == "" {
			continue
		}
		f := newFinding(verdict.CauseRoom, nearest.Limit, groups, change,
			"nothing kept out "+groups.Title()+": "+why,
			e.seenSentence(nearest, groups), stepSentence(change))
		f.Condition = u.Condition
		f.IsWeak = true
		found = appendOnce(found, &f)
	}
	return found
}

// latestChange returns the latest step that can have kept clients out, or nil. A plain restart only makes them connect again.
func (e *Evidence) latestChange() *plan.Step {
	for i := e.Step.Number - 1; i >= 0; i-- {
		s := &e.Plan.Steps[i]
		isPlainRestart := s.Does.Starts && len(s.Configs) == 0 && s.Addresses == nil
		if !isPlainRestart && (!s.Does.KeepsResponses || s.Does.Runs) {
			return s
		}
	}
	return nil
}

func setsConnectionLimit(s *plan.Step) bool {
	return slices.ContainsFunc(s.Configs, func(c topology.ConfigChange) bool { return peaks.IsLimit(c.Key) })
}

// nearestLimit returns the limit of the groups that has the least room, or max.connections if they have none. It
// returns nil if a limit that is set was not measured.
func (e *Evidence) nearestLimit(groups verdict.Groups) *peaks.Peak {
	limits := slices.DeleteFunc(slices.Clone(e.Peaks), func(p *peaks.Peak) bool {
		counts := func(g *verdict.Group) bool { return e.Plan.DependsOn(g.Spec, p.Broker) && e.appliesTo(p, g) }
		isCandidate := p.SetTo != nil || p.Limit == kafkalimits.MaxConnections
		return !isCandidate || !slices.ContainsFunc(groups, counts)
	})
	if len(limits) == 0 || slices.ContainsFunc(limits, func(p *peaks.Peak) bool { return p.MostSeen == nil }) {
		return nil
	}
	return slices.MaxFunc(limits, func(a, b *peaks.Peak) int {
		return cmp.Or(cmp.Compare(shareOf(a), shareOf(b)), cmp.Compare(*a.MostSeen, *b.MostSeen))
	})
}

// appliesTo reports whether a limit of a group's broker counts its connections.
func (e *Evidence) appliesTo(p *peaks.Peak, g *verdict.Group) bool {
	switch p.Limit {
	case kafkalimits.MaxConnections, kafkalimits.CreationRate:
		return true
	case kafkalimits.MaxSSLConnections:
		return strings.HasSuffix(g.Spec.Listener.Protocol, "SSL")
	case kafkalimits.PerIPOverrides:
		return !p.Addr().IsValid() || e.addressesOf(g)[p.Addr()] > 0
	case kafkalimits.MaxPerIP:
		return !onlyFrom(g, slices.Collect(maps.Keys(e.Plan.Overrides(e.State, p.Broker))))
	}
	return strings.HasPrefix(p.Limit, serverconfig.Prefix(g.Spec.Listener.Name))
}

// seenSentence has the count of a limit, unless that is of an address of other clients.
func (e *Evidence) seenSentence(p *peaks.Peak, groups verdict.Groups) string {
	isFromThere := func(g *verdict.Group) bool { return e.addressesOf(g)[p.Addr()] > 0 }
	if p.Address != "" && !slices.ContainsFunc(groups, isFromThere) {
		return ""
	}
	return fmt.Sprintf("The most seen in this step was %s, at %s", p.Seen(), p.Place())
}

func hasTriedToConnect(g *verdict.Group) bool { return attempts(g) > 0 }

// shareOf returns how much of a measured limit was used. It is negative if the limit is not set.
func shareOf(p *peaks.Peak) float64 {
	if p.SetTo == nil {
		return -1
	}
	return float64(*p.MostSeen) / float64(max(p.Admits(), 1))
}

// whyNotKeptOut says why a limit has kept none of the groups out. It returns "" if the numbers do not show that.
func whyNotKeptOut(p *peaks.Peak, groups verdict.Groups) string {
	if p.SetTo == nil {
		return "no connection limit applies"
	}
	setting := fmt.Sprintf("%s=%d", p.Limit, *p.SetTo)
	hasRoom := *p.MostSeen <= p.Admits()
	evicts := p.Limit == kafkalimits.MaxConnections || p.Limit == kafkalimits.MaxSSLConnections
	hasTried := slices.ContainsFunc(groups, hasTriedToConnect)
	switch isRate := p.WindowSeconds > 0; {
	case hasRoom && isRate:
		return fmt.Sprintf("%s admits %d new connections in %d s", setting, p.Admits(), p.WindowSeconds)
	case hasRoom:
		return setting + " was not exceeded"
	case !isRate && !evicts && !hasTried:
		return setting + " closes no open connection, and no client has tried a new one"
	}
	return ""
}
