package cause

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// reachedLimits names the limits on open connections that are full, and the creation rates that were exceeded.
func reachedLimits(e *Evidence) []verdict.Finding { return e.describeLimits(e.reached()) }

// reached returns the limits and rates that the brokers have reached.
func (e *Evidence) reached() []reachedLimit {
	var reached []reachedLimit
	for _, b := range e.brokerLimits() {
		full := b.full(plan.AsWritten(e.State, b.name, b.Configs))
		rates := b.rates(e.Brokers[b.name].Arrivals, e.began(), len(full) == 0)
		reached = slices.Concat(reached, full, b.fullAddresses(e.Groups), rates)
	}
	return reached
}

// passedAddressLimits names a per-IP limit that has room again, if brokers have counted most refusals against it.
func passedAddressLimits(e *Evidence) []verdict.Finding {
	const reason = "per_ip_limit"
	if slices.ContainsFunc(e.reached(), func(l reachedLimit) bool { return l.isPerAddress }) {
		return nil
	}
	refusals := 0
	for _, g := range e.Groups {
		refusals += g.Counts[fleet.CountRefused]
	}
	limitOf := func(g *verdict.Group) (brokerConfig, bool) {
		broker, isCounted := e.closingBroker(g, reason)
		if !isCounted || e.hasOverride(broker, g) {
			return brokerConfig{}, false
		}
		limit := e.configOf(broker, g, kafkalimits.MaxPerIP)
		return limit, limit.Value != "" && 2*e.Closes.Counts[reason] > refusals
	}
	refused := e.Groups.Where((*verdict.Group).Refused)
	return findingsBy(refused, limitOf, func(c brokerConfig, harmed verdict.Groups) verdict.Finding {
		f := e.configFinding(c, harmed,
			fmt.Sprintf("%s was refused: %s was reached for a time on %s", harmed.Title(), c, c.broker))
		f.Kind = verdict.CauseLimit
		f.IsWeak = true
		return f
	})
}

// describeLimits returns one finding for each setting and its step, however many brokers and addresses have reached it.
func (e *Evidence) describeLimits(reached []reachedLimit) []verdict.Finding {
	var found []verdict.Finding
	for i := range reached {
		reached[i].since, reached[i].origin = e.originOfLimit(&reached[i])
	}
	for len(reached) > 0 {
		first := reached[0]
		isSame := func(l reachedLimit) bool {
			return l.setting() == first.setting() && l.listener == first.listener && l.since == first.since
		}
		same := slices.DeleteFunc(slices.Clone(reached), func(l reachedLimit) bool { return !isSame(l) })
		found = append(found, e.limitFinding(same))
		reached = slices.DeleteFunc(reached, isSame)
	}
	return found
}

func (e *Evidence) limitFinding(same []reachedLimit) verdict.Finding {
	l := &same[0]
	users := e.Groups.Where(func(g *verdict.Group) bool {
		return slices.ContainsFunc(same, func(l reachedLimit) bool {
			return e.Plan.DependsOn(g.Spec, l.broker) && l.counts(g)
		})
	})
	harmed := users.Where(func(g *verdict.Group) bool {
		if l.kind == verdict.CauseRate {
			return g.Counts[fleet.CountAttempts]+g.Counts[fleet.CountOpened]+g.Lacking() > 0
		}
		waits := g.Lacking() > 0 || l.isPerAddress // an address at its limit is refused instead
		return waits && g.LacksConnections()
	})
	demand := l.note
	fits := false
	if needed := connectionDemand(users, l); l.kind == verdict.CauseLimit && needed > 0 {
		if !e.useOtherBrokers(users, l.broker) {
			demand = describeDemand(users, needed)
		}
		fits = needed <= l.slots() // then something else holds its slots, as a rate does
	}
	what := fmt.Sprintf("%s is reached %s", l.setting(), placeOf(same))
	if l.kind == verdict.CauseQueue {
		what = fmt.Sprintf("the accept queue is full %s, with %s", placeOf(same), l.setting())
	}
	if len(harmed) > 0 && !fits {
		what = describeHarm(l, harmed) + ": " + what
	}
	place := placeSentence(e.State.Node(l.broker).Place(l.key))
	exception := e.missingOverrideSentence(l, harmed)
	f := newFinding(l.kind, l.key, harmed, l.since, what, demand, e.holderSentence(l, users, harmed), l.origin, place, exception)
	for i := range same {
		f.Brokers = append(f.Brokers, same[i].broker)
	}
	othersMayHoldSlots := e.HasPrograms || e.HasVanishedClients || len(e.Groups) == 0
	mayBeFilledByOthers := l.kind == verdict.CauseLimit && othersMayHoldSlots
	f.IsCertain = l.kind == verdict.CauseRate || l.isPerAddress || mayBeFilledByOthers
	hasTried := func(g *verdict.Group) bool { return g.Spec.App != nil || g.Waiting > 0 || !onlyLostOldConnections(g) }
	isUntried := len(harmed) > 0 && !l.isPerAddress && !slices.ContainsFunc(harmed, hasTried)
	f.IsWeak = l.kind == verdict.CauseQueue || fits || isUntried
	mayEvict := func(broker string) bool { return e.mayHaveEvicted(broker, harmed) }
	f.MayEvict = l.kind == verdict.CauseLimit && !l.isPerAddress && slices.ContainsFunc(f.Brokers, mayEvict)
	return f
}

// describeHarm says what a limit has done to groups. A rate has also delayed clients that have connected since, so they
// cannot be counted.
func describeHarm(l *reachedLimit, harmed verdict.Groups) string {
	if l.kind != verdict.CauseRate {
		return harmed.Who() + " could not connect"
	}
	stillWaitingFirst := slices.SortedStableFunc(slices.Values(harmed), func(a, b *verdict.Group) int {
		return b.Lacking() - a.Lacking()
	})
	return verdict.Groups(stillWaitingFirst).Title() + " had to wait"
}

// mayHaveEvicted reports whether a full broker may have closed connections of the groups to make room. Apache Kafka
// does not say so, and another config that closes them is the likelier reason.
func (e *Evidence) mayHaveEvicted(broker string, groups verdict.Groups) bool {
	if e.Plan.Lab.NodeNamed(broker).Kind == topology.Kafka {
		return slices.ContainsFunc(groups, func(g *verdict.Group) bool {
			return closesOf(g) > 0 && e.closingConfig(broker, g) == ""
		})
	}
	closing := e.Closes.Brokers
	evicting := slices.Concat(closing["evicted_max_connections"], closing["evicted_max_ssl_connections"])
	return slices.Contains(evicting, broker)
}

// useOtherBrokers reports whether some of the groups' connections may go to another broker than this one.
func (e *Evidence) useOtherBrokers(groups verdict.Groups, broker string) bool {
	return slices.ContainsFunc(e.Plan.Lab.ClientBrokers(), func(name string) bool {
		usesIt := func(g *verdict.Group) bool { return e.Plan.DependsOn(g.Spec, name) }
		return name != broker && slices.ContainsFunc(groups, usesIt)
	})
}

// placeOf names the brokers on which a limit is reached, with its listener or its addresses.
func placeOf(same []reachedLimit) string {
	var brokers []string
	var addresses []netip.Addr
	for i := range same {
		brokers = append(brokers, same[i].broker)
		if address := same[i].address; address.IsValid() {
			addresses = append(addresses, address)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	addresses = slices.Compact(addresses)
	place := "on " + nameBrokers(brokers)
	switch l := &same[0]; {
	case l.listener != "":
		return fmt.Sprintf("for listener %s %s", l.listener, place)
	case len(addresses) > 1:
		return fmt.Sprintf("for %s and %d more %s", addresses[0], len(addresses)-1, place)
	case len(addresses) == 1:
		return fmt.Sprintf("for %s %s", addresses[0], place)
	case l.isPerAddress:
		return "for every address without an override " + place
	}
	return place
}

// connectionDemand returns how many connections the groups under a limit need, or 0 if the run has not counted that.
// An application's need is known once all of its group have worked.
func connectionDemand(users verdict.Groups, l *reachedLimit) int {
	total := 0
	for _, g := range users {
		isFromOthers := l.isPerAddress && !onlyFrom(g, []netip.Addr{l.address})
		switch {
		case g.IsStopped():
		case isFromOthers, g.Spec.App != nil && g.History.Connections == 0:
			return 0
		case g.Spec.App != nil:
			total += g.History.Connections
		default:
			total += g.Spec.Count
		}
	}
	return total
}

func describeDemand(users verdict.Groups, needed int) string {
	connections := textfmt.Plural(needed, "connection")
	if slices.ContainsFunc(users, func(g *verdict.Group) bool { return g.Spec.App != nil }) {
		return fmt.Sprintf("The clients had %s in all when they last worked", connections)
	}
	return fmt.Sprintf("The clients need %s in all", connections)
}
