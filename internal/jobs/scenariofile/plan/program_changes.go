package plan

import (
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/step/action"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// This file turns what a user's program has changed on a broker into the steps that would have made that change.

// WatchesPrograms reports whether programs run beside client groups, which then have to meet what those programs change.
func (p *Plan) WatchesPrograms() bool { return len(p.File.Scenario.Clients) > 0 && p.RunsPrograms() }

// AsConfigStep returns the config step for a change of a broker's dynamic configs during a step. It has that step's number
// and place. It returns nil if no config differs.
func (s *Step) AsConfigStep(broker string, before, after map[string]string) *Step {
	changed := difference(before, after)
	if len(changed) == 0 {
		return nil
	}
	written := &topology.Step{At: s.At, Action: topology.ActionConfig, Names: []string{broker}}
	for _, key := range slices.Sorted(maps.Keys(changed)) {
		written.Configs = append(written.Configs, topology.ConfigChange{At: s.At, Node: broker, Key: key, Value: changed[key]})
	}
	withConfigs := func(configs map[string]string) *State {
		n := s.After.Node(broker)
		n.Dynamic = map[string]topology.ConfigChange{}
		for key, value := range configs {
			n.Dynamic[key] = topology.ConfigChange{At: s.At, Node: broker, Key: key, Value: value}
		}
		state := *s.After
		state.nodes = with(state.nodes, broker, []version[Node]{{value: n}})
		return &state
	}
	return &Step{
		Step: written, Number: s.Number, Does: action.Of(written.Action), named: map[string]bool{broker: true},
		Before: withConfigs(before), After: withConfigs(after),
	}
}

// AsQuotaSteps is like [Step.AsConfigStep] for quotas. It returns a step for each quota that differs.
func (s *Step) AsQuotaSteps(before, after []topology.Quota) []*Step {
	earlier, later := s.After.withQuotas(before), s.After.withQuotas(after)
	earlierValues, laterValues := earlier.Quotas(), later.Quotas()
	var changes []topology.Quota
	for _, q := range after {
		for _, name := range slices.Sorted(maps.Keys(q.Set)) {
			if value, wasSet := earlierValues[quotaOf(&q, name)]; !wasSet || value != q.Set[name] {
				changes = append(changes, topology.Quota{Entity: q.Entity, Set: map[string]float64{name: q.Set[name]}})
			}
		}
	}
	for _, q := range before {
		for _, name := range slices.Sorted(maps.Keys(q.Set)) {
			if _, isSet := laterValues[quotaOf(&q, name)]; !isSet {
				changes = append(changes, topology.Quota{Entity: q.Entity, Remove: []string{name}})
			}
		}
	}
	var steps []*Step
	for _, q := range changes {
		written := &topology.Step{At: s.At, Action: topology.ActionQuota, Quota: q}
		steps = append(steps, &Step{Step: written, Number: s.Number, Does: action.Of(written.Action), Before: earlier, After: later})
	}
	return steps
}

// WithProgramChanges returns a plan whose states also have these results of [Step.AsConfigStep] and [Step.AsQuotaSteps], each
// from the end of its step on.
func (p *Plan) WithProgramChanges(changes []*Step) *Plan {
	if len(changes) == 0 {
		return p
	}
	amended := *p
	amended.changes = nil
	amended.byPrograms = map[int][]*Step{}
	for _, change := range changes {
		amended.byPrograms[change.Number] = append(amended.byPrograms[change.Number], change)
	}
	amended.planSteps()
	return &amended
}

// withQuotas returns a copy of a state that has only these quotas.
func (s *State) withQuotas(quotas []topology.Quota) *State {
	state := *s
	state.quotas = history[Quota, *float64]{}
	for _, q := range quotas {
		for name, value := range q.Set {
			state.quotas.set(quotaOf(&q, name), 0, &value)
		}
	}
	return &state
}

// RunnerRoom returns the configs to set after a program's change, so that the runner keeps its slot and its exemption as
// after a config step.
func (p *Plan) RunnerRoom(change *Step, broker string) map[string]string {
	effective := p.Effective(change.After, broker).Dynamic
	room := map[string]string{}
	for _, c := range change.Configs {
		if (c.Key == limitKey || c.Key == overridesKey) && effective[c.Key] != c.Value {
			room[c.Key] = effective[c.Key]
		}
	}
	return room
}
