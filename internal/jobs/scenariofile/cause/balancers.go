package cause

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file names the exec nodes between clients and brokers, such as load balancers. Their configs are not read, so
// the evidence is that the clients and the brokers count differently.

// passage is an exec node with the groups that connect through it.
type passage struct {
	node    *topology.Node
	groups  verdict.Groups
	brokers []string // that those groups can reach
}

// passages returns the exec nodes that groups connect through. It leaves out those of groups that a fault has hit,
// because their counts differ for that reason.
func (e *Evidence) passages() []passage {
	var all []passage
	for i := range e.Plan.Lab.Nodes {
		p := passage{node: &e.Plan.Lab.Nodes[i]}
		if p.node.Kind != topology.Exec {
			continue
		}
		p.groups = e.Groups.Where(func(g *verdict.Group) bool { return e.Plan.DependsOn(g.Spec, p.node.Name) })
		for _, g := range p.groups {
			p.brokers = append(p.brokers, e.Plan.BrokersOf(g.Spec)...)
		}
		p.brokers = slices.Compact(slices.Sorted(slices.Values(p.brokers)))
		isInterrupted := func(g *verdict.Group) bool { return e.Plan.Interrupts(e.Step, g.Spec) }
		isUnread := func(broker string) bool { return e.Brokers[broker].Limits == nil || e.Nodes[broker].IsPaused }
		isComparable := !slices.ContainsFunc(p.groups, isInterrupted) && !slices.ContainsFunc(p.brokers, isUnread)
		if len(p.groups) > 0 && isComparable {
			all = append(all, p)
		}
	}
	return all
}

// faultyBalancers names the exec nodes at which connections have ended or got stuck.
func faultyBalancers(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, p := range e.passages() {
		for _, find := range []func(*passage) (verdict.Groups, string){e.garbledAt, e.closedAt, e.stuckAt} {
			if harmed, what := find(&p); len(harmed) > 0 {
				f := newFinding(verdict.CauseNode, p.node.Name, harmed, nil, what)
				f.IsWeak = true // a broker's limit or a link has the same effect, and its own evidence
				found = append(found, f)
				break
			}
		}
	}
	return found
}

// garbledAt returns the groups whose connections the brokers close because they cannot read them. Brokers do not count
// by group, so no other group may have lost connections.
func (e *Evidence) garbledAt(p *passage) (verdict.Groups, string) {
	wasClosed := func(g *verdict.Group) bool { return lostConnections(g) || g.Counts[fleet.CountFailed] > 0 }
	mayHaveBeenClosed := func(g *verdict.Group) bool { return wasClosed(g) || plan.IsReal(g.Spec) && g.Lacking() > 0 }
	harmed := p.groups.Where(func(g *verdict.Group) bool {
		return mayHaveBeenClosed(g) && g.Counts[fleet.CountOpened] == 0
	})
	if len(harmed) < len(e.Groups.Where(mayHaveBeenClosed)) || e.HasPrograms {
		return nil, ""
	}
	for _, c := range []struct{ reason, hint string }{
		{"plaintext_on_tls", "The listener needs TLS, and gets something else, as after a balancer has ended TLS"},
		{"tls_on_plaintext", "The listener has no TLS, and the clients' TLS is passed on to it"},
		{"oversize_frame", "A header of the PROXY protocol, which Kafka does not support, has that effect"},
		{"malformed_request", ""},
	} {
		if closed := e.closedBy(p, c.reason); closed > 0 {
			what := fmt.Sprintf("%s could not connect: %s cannot read what %s sends, and closed %s as %s",
				harmed.Who(), nameBrokers(p.brokers), p.node.Name, textfmt.Plural(closed, "connection"), c.reason)
			return harmed, joinSentences(what, c.hint)
		}
	}
	return nil, ""
}

// closedAt returns the groups that have lost connections, if the brokers account for less than half of those.
func (e *Evidence) closedAt(p *passage) (verdict.Groups, string) {
	lost := 0
	harmed := p.groups.Where(func(g *verdict.Group) bool { return endedByPeer(g) > 0 })
	for _, g := range harmed {
		lost += endedByPeer(g)
	}
	closed := 0
	for reason := range e.Closes.Counts {
		closed += e.closedBy(p, reason)
	}
	hasNoReasons := func(broker string) bool {
		return e.Plan.Lab.NodeNamed(broker).Kind == topology.Kafka || slices.Contains(e.Closes.Unread, broker)
	}
	if 2*closed >= lost || slices.ContainsFunc(p.brokers, hasNoReasons) {
		return nil, ""
	}
	return harmed, fmt.Sprintf("%s closed connections of %s: the clients lost %d, and %s closed %d",
		p.node.Name, harmed.Title(), lost, nameBrokers(p.brokers), closed)
}

// endedByPeer returns how many of a group's connections the other side is known to have refused or closed. A library
// does not report who has closed one.
func endedByPeer(g *verdict.Group) int {
	if plan.IsReal(g.Spec) {
		return 0
	}
	if g.FoundNoListener() { // those attempts had no connection to close
		return max(closesOf(g), 0)
	}
	return max(closesOf(g)+g.Counts[fleet.CountRefused], 0)
}

// closedBy returns the count of a close reason if a broker of the passage has it, and otherwise 0.
func (e *Evidence) closedBy(p *passage, reason string) int {
	isBehind := func(broker string) bool { return slices.Contains(p.brokers, broker) }
	if slices.ContainsFunc(e.Closes.Brokers[reason], isBehind) {
		return e.Closes.Counts[reason]
	}
	return 0
}

// stuckAt returns the groups that wait for service, if they have more open connections than have reached the brokers.
// The two counts are read one after the other, so a connection that is just being opened is no evidence.
func (e *Evidence) stuckAt(p *passage) (verdict.Groups, string) {
	if slices.ContainsFunc(p.groups, e.losesPackets) {
		return nil, ""
	}
	harmed := p.groups.Where(e.hasWaited)
	open := 0
	lacking := 0
	for _, g := range p.groups {
		open += g.Open
		lacking += max(g.Lacking()-g.NotDue, 0)
	}
	arrived := 0
	for _, broker := range p.brokers {
		arrived += e.connectionsOn(p, e.Brokers[broker].Limits)
	}
	explainsMost := open > arrived && 2*(open-arrived) >= lacking
	if !explainsMost {
		return nil, ""
	}
	return harmed, fmt.Sprintf("%s did not get past %s: the clients have %s, and %d have reached %s",
		harmed.Who(), p.node.Name, textfmt.Plural(open, "open connection"), arrived, nameBrokers(p.brokers))
}

// losesPackets reports whether a group's link loses so many packets that connections can get stuck for that reason.
func (e *Evidence) losesPackets(g *verdict.Group) bool {
	const percent = 5
	return slices.ContainsFunc(e.Network.Links, func(l netlab.LinkStatus) bool {
		return plan.IsFrom(g.Spec, l.Subnet) && l.LossPercent >= percent
	})
}

// hasWaited reports whether clients of a group have lacked service for a second longer than their links explain.
func (e *Evidence) hasWaited(g *verdict.Group) bool {
	rtt := time.Duration(0)
	for i := range e.Network.Links {
		if l := &e.Network.Links[i]; plan.IsFrom(g.Spec, l.Subnet) {
			rtt = max(rtt, l.RTT+l.Jitter)
		}
	}
	explained := rtt * time.Duration(e.setupRoundTrips(g.Spec))
	isLong := func(wait time.Duration) bool { return wait >= explained+time.Second }
	waitsToConnect := slices.ContainsFunc(g.Pending[fleet.AdmissionLatency], isLong)
	return g.Lacking() > 0 && (waitsToConnect || isLong(g.Health.Oldest.Wait))
}

// connectionsOn returns how many of a broker's connections may be those of the passage's groups: those from its node or
// from a second hop, those that bypass it, and those in an accept queue.
func (e *Evidence) connectionsOn(p *passage, broker *Limits) int {
	var hops []netip.Addr
	for i := range e.Plan.Lab.Nodes {
		n := &e.Plan.Lab.Nodes[i]
		usesNode := func(g *verdict.Group) bool { return e.Plan.DependsOn(g.Spec, n.Name) }
		isOnlyOfOthers := slices.ContainsFunc(e.Groups, usesNode) && !slices.ContainsFunc(p.groups, usesNode)
		if n.Kind == topology.Exec && !isOnlyOfOthers {
			hops = slices.Concat(hops, n.Addresses, e.Nodes[n.Name].MovedTo)
		}
	}
	total := int64(0)
	for i := range broker.Described.Addresses {
		a := &broker.Described.Addresses[i]
		addr, _ := netip.ParseAddr(a.Address) // a host name matches no address
		bypasses := slices.ContainsFunc(p.groups, func(g *verdict.Group) bool { return comesFrom(g, addr) })
		if bypasses || slices.Contains(hops, addr) {
			total += a.Connections
		}
	}
	for i := range broker.Described.Listeners {
		total += broker.Described.Listeners[i].AcceptQueue.Length
	}
	return int(total)
}
