package scenariofile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// The errors of models and libraries that stand for a config.
var (
	recordTooLarge = regexp.MustCompile(`MESSAGE_TOO_LARGE|size too large|larger than the max message size`)
	groupTooLarge  = regexp.MustCompile(`GROUP_MAX_SIZE_REACHED|GroupMaxSizeReached|reached (its )?max`)
)

// configFindings names the broker configs that the clients' errors and the brokers' close reasons stand for.
func (r *run) configFindings() []verdict.Finding {
	const libraryLimit = 1_000_000 // bytes; librdkafka refuses a larger record itself, in the broker's words
	hasLargeRecords := func(g *verdict.Group) bool {
		mayBeOwnLimit := g.Spec.RecordSize >= libraryLimit && strings.Contains(g.Reported(), "size too large")
		return recordTooLarge.MatchString(g.Reported()) && !mayBeOwnLimit
	}
	cannotJoin := func(g *verdict.Group) bool { return groupTooLarge.MatchString(g.Reported()) }
	produces := func(g *verdict.Group) bool { return fleet.Behaviour(g.Spec.Behaviour) == fleet.Produce }
	anyGroup := func(*verdict.Group) bool { return true }
	return slices.Concat(
		r.errorFindings("message.max.bytes", "had records refused by", hasLargeRecords),
		r.errorFindings("group.max.size", "could not join because of", cannotJoin),
		r.closeFindings("socket.request.max.bytes", "oversize_frame", produces),
		r.closeFindings("connections.max.idle.ms", "idle", anyGroup),
		r.closeFindings("connections.max.reauth.ms", "session_expired", anyGroup),
	)
}

// errorFindings names a topic or group config, if some groups have its error. Behind proxies it is Kafka's.
func (r *run) errorFindings(key, verb string, hasError func(*verdict.Group) bool) []verdict.Finding {
	harmed := r.groups().Where(hasError)
	if len(harmed) == 0 {
		return nil
	}
	broker := r.lab.NodeNamed(harmed[0].Spec.Broker)
	if kafka := r.lab.With(broker, topology.Kafka); broker.Kind == topology.Broker && len(kafka) > 0 {
		broker = kafka[0]
	}
	f := r.configFinding(broker.Name, key, verb, harmed)
	f.IsCertain = true
	return []verdict.Finding{f}
}

// closeFindings names the config behind a close reason, if some of the groups that it can hit were dropped. Brokers do
// not count their reasons by group. If several groups have lost connections, the reason must account for all drops.
func (r *run) closeFindings(key, reason string, canHit func(*verdict.Group) bool) []verdict.Finding {
	closing := r.closes.brokers[reason]
	closed := r.groups().Where(func(g *verdict.Group) bool {
		usesBroker := slices.ContainsFunc(closing, func(name string) bool { return r.plan.DependsOn(g.Spec, name) })
		return usesBroker && g.Counts[fleet.CountDropped]+g.Counts[fleet.CountRefused] > 0
	})
	harmed := closed.Where(func(g *verdict.Group) bool { return canHit(g) && g.Counts[fleet.CountDropped] > 0 })
	drops := 0
	for _, g := range harmed {
		drops += g.Counts[fleet.CountDropped]
	}
	accountsForAll := len(r.closes.counts) == 1 && r.closes.counts[reason] >= drops
	if len(harmed) == 0 || len(closed) > 1 && !accountsForAll {
		return nil
	}
	broker := harmed[0].Spec.Broker
	if !slices.Contains(closing, broker) {
		broker = slices.Min(closing)
	}
	f := r.configFinding(broker, key, "lost connections to", harmed)
	f.Brokers = closing
	f.IsCertain = reason != "idle" // a lack of CPU time can make a connection idle
	f.IsWeak = slices.ContainsFunc(harmed, func(g *verdict.Group) bool { return r.plan.Interrupts(r.planned, g.Spec) })
	f.IsLasting = 2*r.closes.counts[reason] >= drops
	return []verdict.Finding{f}
}

func (r *run) configFinding(broker, key, verb string, harmed verdict.Groups) verdict.Finding {
	setting := "the default of " + key
	if value := r.state.Node(broker).Config(key); value != "" {
		setting = key + "=" + value
	}
	since, origin := r.originOf(broker, key)
	return newFinding(verdict.CauseConfig, key, harmed, since, fmt.Sprintf("%s %s %s", harmed.Title(), verb, setting), origin)
}
