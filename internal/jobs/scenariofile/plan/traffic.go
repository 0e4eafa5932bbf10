package plan

import (
	"slices"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// withTrafficBounds returns a step whose "until" waits for at least its exact counts of traffic. Such a count grows
// without end, and can skip any value between two readings. The records of a consumer stay exact, because more may be
// duplicates.
func (p *Plan) withTrafficBounds(s *Step) *topology.Step {
	bounded := *s.Step
	bounded.Until = slices.Clone(s.Until)
	for i := range bounded.Until {
		c := &bounded.Until[i]
		if c.Op != condition.Equal || c.Value == 0 {
			continue
		}
		if c.Metric.Is(condition.Responses) || c.Metric.Is(condition.Records) && !p.coversConsumers(c, s.After) {
			c.Op = condition.GreaterOrEqual
		}
	}
	return &bounded
}

// coversConsumers reports whether a condition covers a running group that consumes.
func (p *Plan) coversConsumers(check *topology.Check, s *State) bool {
	return slices.ContainsFunc(p.groups(), func(c *topology.Clients) bool {
		return fleet.Behaviour(c.Behaviour) == fleet.Consume && Covers(check, c.Name) && s.Group(c.Name).Running
	})
}
