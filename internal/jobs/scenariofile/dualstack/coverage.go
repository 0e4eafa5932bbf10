package dualstack

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Use is what a group's clients did in a step.
type Use struct {
	Dialled, Connected cidr.Families // of their attempts, and of their open connections
	// WasDenied and WasServed say that a client was denied, and that one had all the permissions that it needs.
	WasDenied, WasServed bool
}

func (u *Use) add(other Use) {
	u.Dialled.AddAll(other.Dialled)
	u.Connected.AddAll(other.Connected)
	u.WasDenied = u.WasDenied || other.WasDenied
	u.WasServed = u.WasServed || other.WasServed
}

// trial is what a group did in all steps that had a gap.
type trial struct {
	Gap
	Use
	group *Group
}

// Coverage records how far a run has tried both sides of each [Gap].
type Coverage struct {
	plan   *plan.Plan
	groups map[string]*Group
	trials []*trial
	byGap  map[groupGap]*trial

	// These are for the steps since the last change.
	step        *plan.Step
	gaps        map[string][]Gap           // by group
	authorizers map[string]*acl.Authorizer // by broker; nil if no ACL has a host
}

type groupGap struct {
	group string
	Gap
}

// NewCoverage returns the coverage before the first step.
func NewCoverage(p *plan.Plan) *Coverage {
	return &Coverage{plan: p, groups: map[string]*Group{}, byGap: map[groupGap]*trial{}}
}

// Begin starts the record of a step that has passed. It must be called for each, in order.
func (c *Coverage) Begin(s *plan.Step) {
	mayChangeGaps := s.ChangesAccess() || s.Does.Starts || len(s.Configs)+len(s.Quota.Entity) > 0
	if c.step == nil || mayChangeGaps {
		c.gaps = map[string][]Gap{}
		c.authorizers = map[string]*acl.Authorizer{}
	}
	c.step = s
}

// Add records what a group did that runs at the end of the step.
func (c *Coverage) Add(clients *topology.Clients, use Use) {
	name := clients.Name
	if _, known := c.groups[name]; !known {
		c.groups[name] = GroupOf(c.plan, clients)
	}
	g := c.groups[name]
	if g == nil {
		return
	}
	if _, known := c.gaps[name]; !known {
		c.gaps[name] = c.gapsOf(g)
	}
	for _, gap := range c.gaps[name] {
		key := groupGap{name, gap}
		if c.byGap[key] == nil {
			c.byGap[key] = &trial{Gap: gap, group: g}
			c.trials = append(c.trials, c.byGap[key])
		}
		c.byGap[key].add(use)
	}
}

// gapsOf returns a group's gaps after the step. A rule for a family that no broker serves cannot matter.
func (c *Coverage) gapsOf(g *Group) []Gap {
	state := c.step.After
	var gaps []Gap
	add := func(gap Gap, found bool) {
		if found && !slices.Contains(gaps, gap) {
			gaps = append(gaps, gap)
		}
	}
	var served cidr.Families
	for _, broker := range c.plan.BrokersOf(g.Clients) {
		own := state.ServedFamilies(broker, g.Clients)
		served.AddAll(own)
		if own.Both() {
			add(g.OverrideGap(state, broker))
		}
	}
	if !served.Both() {
		return nil
	}
	add(g.QuotaGap(state))
	if authorizer := c.authorizerOf(g.Broker); authorizer != nil {
		add(g.ACLGap(authorizer.Reason, c.plan.Principal(state, g.Clients), plan.Permissions(g.Clients)))
	}
	return gaps
}

// authorizerOf returns a broker's authorizer after the step, or nil if it treats all hosts alike.
func (c *Coverage) authorizerOf(broker string) *acl.Authorizer {
	if _, known := c.authorizers[broker]; !known {
		c.authorizers[broker] = nil
		hasHost := func(b acl.Binding) bool { return b.Host != acl.AnyHost }
		// The plan has refused invalid ACLs, and the broker invalid settings.
		if setup, err := c.plan.Access(c.step.After, broker); err == nil && slices.ContainsFunc(setup.ACLs, hasHost) {
			c.authorizers[broker] = setup.Policy().Authorizer()
		}
	}
	return c.authorizers[broker]
}

// Unchecked describes the gaps of which the clients have met only one side. Each line ends with the edits that settle it.
func (c *Coverage) Unchecked() []string {
	var lines []string
	for _, t := range c.trials {
		if problem := t.problem(); problem != "" {
			lines = append(lines, fmt.Sprintf("both address families of group %s: %s, and %s; %s", t.group.Name, t.Gap, problem, t.remedy()))
		}
	}
	return lines
}

// used returns the families in which the clients have met the rule.
func (t *trial) used() cidr.Families {
	used := t.Dialled
	if t.IsACL {
		used.AddAll(t.Connected)
	}
	return used
}

// problem says what the clients have left untried, or returns "". An application needs several connections, which need
// different permissions, so one of each family does not show what either family can do.
func (t *trial) problem() string {
	switch used, isApp := t.used(), t.group.App != nil; {
	case used == cidr.Families{}: // other rules ask for a new connection, where the change needs one
		return ""
	case !used.IPv6:
		return "no connection used IPv6"
	case !used.IPv4:
		return "no connection used IPv4"
	case isApp && t.IsACL && !t.WasDenied:
		return "no application happened to be denied"
	case isApp && !t.WasServed:
		return "no application happened to be served"
	}
	return ""
}

func (t *trial) remedy() string {
	pinned := t.group.ipv4[0].from
	if used := t.used(); !used.IPv4 || used.Both() && t.Missing.Addr().Is4() {
		pinned = t.group.ipv6[0].from
	}
	pin := fmt.Sprintf("give the group {from: %q}", pinned)
	if len(t.group.Addresses) > 0 {
		pin = "give the group addresses of one family"
	}
	missing := "add the same for " + t.Missing.String()
	if !t.IsACL {
		missing = "add the same for their " + cidr.FamilyName(t.Missing.Addr()) + " addresses"
	}
	remedy := fmt.Sprintf("%s, or %s if the real clients have only %s", missing, pin, cidr.FamilyName(pinned.Addr()))
	if app := t.group.App; app != nil && app.Java() && !t.used().IPv6 {
		remedy += ". Java uses IPv6 with " + fleet.PreferIPv6Property
	}
	return remedy
}
