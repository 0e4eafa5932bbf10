package dualstack

import (
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Coverage records how far a run has tried both sides of each [Gap].
type Coverage struct {
	plan   *plan.Plan
	groups map[string]*Group
	trials map[string][]*trial // by group

	// These are what the user's programs have changed.
	changes []*plan.Step
	acls    map[string][]acl.Binding // by broker: all that it had at its latest reading

	step *plan.Step
	// known is nil after a change.
	known *knownGaps
}

// knownGaps caches what holds in all steps since the last change.
type knownGaps struct {
	state       *plan.State
	gaps        map[string][]Gap           // by group
	authorizers map[string]*acl.Authorizer // by broker; nil if no ACL has a host
}

// NewCoverage returns the coverage before the first step.
func NewCoverage(p *plan.Plan) *Coverage {
	return &Coverage{plan: p, groups: map[string]*Group{}, trials: map[string][]*trial{}, acls: map[string][]acl.Binding{}}
}

// NoteChange records a config or a quota that a program has changed.
func (c *Coverage) NoteChange(change *plan.Step) {
	c.changes = append(c.changes, change)
	c.known = nil
}

// NoteACLs records the ACLs that a broker has after a program has run. They replace those of the plan.
func (c *Coverage) NoteACLs(broker string, acls []acl.Binding) {
	if earlier, wasRead := c.acls[broker]; !wasRead || !slices.Equal(earlier, acls) {
		c.acls[broker] = acls
		c.known = nil
	}
}

// Begin starts the record of a step that has passed. It must be called for each, in order.
func (c *Coverage) Begin(s *plan.Step) {
	if mayChangeGaps := s.ChangesAccess() || s.Does.Starts || len(s.Configs)+len(s.Quota.Entity) > 0; mayChangeGaps {
		c.known = nil
	}
	c.step = s
}

// Add records what a group did that runs at the end of the step.
func (c *Coverage) Add(clients *topology.Clients, use Use) {
	name := clients.Name
	if _, isKnown := c.groups[name]; !isKnown {
		c.groups[name] = GroupOf(c.plan, clients)
	}
	g := c.groups[name]
	if g == nil {
		return
	}
	gaps := c.gapsOf(g)
	for _, gap := range gaps {
		if !slices.ContainsFunc(c.trials[name], func(t *trial) bool { return t.Gap == gap }) {
			c.trials[name] = append(c.trials[name], &trial{Gap: gap, group: g})
		}
	}
	for _, t := range c.trials[name] {
		switch {
		case slices.Contains(gaps, t.Gap):
			t.add(use)
			t.closedIn = 0
		case t.closedIn == 0:
			t.closedIn = c.step.Number
		}
	}
}

// gapsOf returns a group's gaps after the step.
func (c *Coverage) gapsOf(g *Group) []Gap {
	if c.known == nil {
		state := c.plan.WithProgramChanges(c.changes).Steps[c.step.Number-1].After
		c.known = &knownGaps{state: state, gaps: map[string][]Gap{}, authorizers: map[string]*acl.Authorizer{}}
	}
	if _, isKnown := c.known.gaps[g.Name]; !isKnown {
		c.known.gaps[g.Name] = c.findGaps(g, c.known.state)
	}
	return c.known.gaps[g.Name]
}

// findGaps leaves out a rule for a family that no broker serves, which cannot matter.
func (c *Coverage) findGaps(g *Group, state *plan.State) []Gap {
	var gaps []Gap
	brokersWith := map[Gap]int{}
	add := func(gap Gap, found bool) {
		if found && brokersWith[gap] == 0 {
			gaps = append(gaps, gap)
		}
		brokersWith[gap]++
	}
	var served cidr.Families
	brokers := c.plan.BrokersOf(g.Clients)
	for _, broker := range brokers {
		own := state.ServedFamilies(broker, g.Clients)
		served.AddAll(own)
		if own.Both() {
			add(g.OverrideGap(state, broker))
		}
		add(g.listenerGap(own))
	}
	mayMissBroker := g.App == nil && g.Count < g.enoughClients()
	for i := range gaps {
		if isOfSomeBrokers := brokersWith[gaps[i]] < len(brokers); isOfSomeBrokers && mayMissBroker {
			gaps[i].lacksClient = true
		}
	}
	if !served.Both() {
		return gaps
	}
	add(g.QuotaGap(state))
	if authorizer := c.authorizerOf(g.Broker); authorizer != nil {
		add(g.ACLGap(authorizer.Reason, c.plan.Principal(state, g.Clients), plan.Permissions(g.Clients)))
	}
	return gaps
}

// authorizerOf returns a broker's authorizer after the step, or nil if it treats all hosts alike.
func (c *Coverage) authorizerOf(broker string) *acl.Authorizer {
	if authorizer, isKnown := c.known.authorizers[broker]; isKnown {
		return authorizer
	}
	c.known.authorizers[broker] = nil
	setup, err := c.plan.Access(c.known.state, broker)
	if err != nil { // the plan has refused invalid ACLs, and the broker invalid settings
		return nil
	}
	if acls, wasRead := c.acls[broker]; wasRead {
		setup.ACLs = acls
	}
	if slices.ContainsFunc(setup.ACLs, func(b acl.Binding) bool { return b.Host != acl.AnyHost }) {
		c.known.authorizers[broker] = setup.Policy().Authorizer()
	}
	return c.known.authorizers[broker]
}

// Unchecked describes the gaps of which the clients have met only one side. Each line ends with the edits that settle it.
func (c *Coverage) Unchecked() []string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(c.trials)) {
		for _, t := range c.trials[name] {
			if line := t.unchecked(); line != "" {
				lines = append(lines, line)
			}
		}
	}
	return lines
}
