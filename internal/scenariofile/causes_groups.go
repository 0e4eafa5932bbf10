package scenariofile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// groupCauses names what the lab has put in the way of the groups that suffered in the step: links, CAs and quotas.
func (r *run) groupCauses(links []netlab.LinkStatus) []string {
	var lines []string
	for _, g := range r.groups() {
		if !g.Suffered() && !slices.ContainsFunc(r.step.Checks, g.IsLateIn) {
			continue
		}
		found := slices.Concat(linkCauses(g.Spec, links), r.plan.UnknownCAs(r.planned, g.Spec), r.quotaCause(g))
		for _, line := range found {
			if !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	const most = 10
	if len(lines) > most {
		lines = append(lines[:most], fmt.Sprintf("and %d more causes", len(lines)-most))
	}
	return lines
}

// linkCauses names the settings with which a group's links have dropped packets.
func linkCauses(c *topology.Clients, links []netlab.LinkStatus) []string {
	var lines []string
	for i := range links {
		l := &links[i]
		if !slices.ContainsFunc(c.Origins(), func(o topology.Origin) bool { return o.Subnet == l.Subnet }) {
			continue
		}
		if l.LossPercent > 0 && l.In.Lost+l.Out.Lost > 0 {
			lines = append(lines, fmt.Sprintf("the link of %s loses packets: loss %g%%", l.Subnet, l.LossPercent))
		}
		if l.IdleTimeout > 0 && l.In.Idle+l.Out.Idle > 0 {
			lines = append(lines, fmt.Sprintf("the link of %s has dropped idle connections: idle-timeout %v", l.Subnet, l.IdleTimeout))
		}
	}
	return lines
}

// quotaCause names a group's quota. A model tells whether it was throttled, and a library does not.
func (r *run) quotaCause(g *verdict.Group) []string {
	quota, rate, ok := r.plan.ByteRateQuota(r.state, g.Spec)
	verb := "is throttled by"
	switch {
	case !ok:
		return nil
	case plan.IsReal(g.Spec):
		verb = "has"
	case g.Throttled+g.Counts[fleet.CountThrottled] == 0:
		return nil
	}
	return []string{fmt.Sprintf("group %s %s the quota of %s: %s=%s",
		g.Spec.Name, verb, quota.Entity(), quota.Name, strconv.FormatFloat(rate, 'f', -1, 64))}
}

// withoutFailover says that the partitions of a broker in front of an engine have no other leader, if one is out of reach.
func (r *run) withoutFailover(cuts []netlab.Cut) []string {
	needsLeaders := func(g *verdict.Group) bool { return g.Spec.Topic != "" }
	if !slices.ContainsFunc(r.groups(), needsLeaders) {
		return nil
	}
	var lost []string
	for _, name := range r.lab.ClientBrokers() {
		n := r.lab.NodeNamed(name)
		sharesEngine := len(r.lab.With(n, topology.Engine)) > 0 && len(r.lab.With(n, topology.Broker)) > 1
		wasDown := r.planned.Before.Node(name).Stopped || r.planned.Does.Ends && r.planned.IsAbout(name)
		isCut := slices.ContainsFunc(cuts, func(c netlab.Cut) bool {
			return c.A == name && r.lab.NodeNamed(c.B) != nil || c.B == name && r.lab.NodeNamed(c.A) != nil
		})
		if sharesEngine && (wasDown || isCut || r.isPaused(name)) {
			lost = append(lost, name)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("brokerlab's engine has no failover, so no other broker leads the partitions of %s: test that with --target kafka",
		strings.Join(lost, " and "))}
}
