package topology

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/action"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// DefaultStepTimeout is the timeout of a step that sets none.
const DefaultStepTimeout = 30 * time.Second

// stepResolver resolves the steps in order. It tracks the lab's state from step to step, so that it can reject actions
// that would have no effect.
type stepResolver struct {
	*resolver
	lab    *Lab
	scope  condition.Scope
	groups []Clients

	connected map[string]bool         // by group name: whether it is connected
	lockedOut map[string]bool         // by group name: whether the previous step requires that none of its clients is served
	stopped   map[string]bool         // by node name: whether it is stopped
	paused    map[string]bool         // by node name: whether it is paused
	programs  map[string]bool         // by name of each program started so far: whether it is still running
	cut       map[[2]string]bool      // by sorted pair of node or subnet names: whether the pair is partitioned
	links     map[string]Link         // the current settings, for subnets whose link a step has changed
	moved     map[string][]netip.Addr // the current addresses, for nodes that a step has moved
}

func newStepResolver(r *resolver, lab *Lab, groups []Clients) *stepResolver {
	var names []string
	for i := range groups {
		names = append(names, groups[i].Name)
	}
	return &stepResolver{
		resolver: r, lab: lab, groups: groups,
		scope: condition.Scope{
			Metrics: condition.ScenarioMetrics(), Groups: names, Nodes: lab.ClientBrokers(),
			Subnets:       append(naturalKeys(r.generatedSubnets), lab.subnetNames()...),
			AnyPercentile: true,
		},
		connected: map[string]bool{}, stopped: map[string]bool{}, paused: map[string]bool{},
		programs: map[string]bool{},
		cut:      map[[2]string]bool{}, links: map[string]Link{}, moved: map[string][]netip.Addr{},
	}
}

// resolveStep resolves one step: its action, its wait and its assertions. It updates the tracked state of the lab for
// the next step.
func (r *stepResolver) resolveStep(path string, f *FileStep) Step {
	step := Step{At: r.position(path)}
	actions := map[Action]any{
		ActionConnect: f.Connect, ActionDisconnect: f.Disconnect, ActionStop: f.Stop, ActionStart: f.Start,
		ActionKill:    f.Kill,
		ActionRestart: f.Restart, ActionCut: f.Cut, ActionHeal: f.Heal, ActionLink: f.Link, ActionConfig: f.Config,
		ActionACLs: f.ACLs, ActionQuota: f.Quota, ActionExec: f.Exec, ActionAwait: f.Await, ActionPause: f.Pause,
		ActionResume:      f.Resume,
		ActionCertificate: f.Certificate, ActionTrust: f.Trust, ActionPassword: f.Password,
		ActionUsePassword: f.UsePassword,
	}
	for _, a := range keysInFileOrder(r.resolver, path, actions) {
		keyPath := path + "." + string(a)
		switch {
		case reflect.ValueOf(actions[a]).IsZero() && !r.isWritten(keyPath):
		case step.Action != ActionNone:
			r.errorAt(keyPath, "a step has one action, and this one has %s: move %s to a step of its own",
				step.Action, a)
		default:
			step.Action = a
			if names, ok := actions[a].(Strings); ok {
				step.Names = names
			}
			r.resolveAction(keyPath, f, &step)
			r.refusePaused(keyPath, &step)
		}
	}
	step.How = cmp.Or(f.How, "fin")
	if f.How != "" && step.Action != ActionDisconnect {
		r.errorAt(path+".how", "how has no effect without disconnect")
	}
	r.checkKnown(path+".how", "way to disconnect", step.How, []string{"fin", "rst", "vanish"})
	r.resolveNodeChange(path+".with", f.With, &step)
	step.Exit = r.resolveExit(path, f, &step)
	step.Timeout = r.parseDuration(path, "timeout", f.Timeout, DefaultStepTimeout)
	step.For = r.parseDuration(path, "for", f.For, 0)
	const isUntil = true
	step.Until = r.resolveChecks(path+".until", f.Until, &step, isUntil)
	step.Assert = r.resolveChecks(path+".assert", f.Assert, &step, !isUntil)
	r.checkWait(path, f, &step)
	r.noteLockouts(&step)
	// While a node is paused, warn about conditions that count only clients that cannot notice the pause.
	isSilentCheck := func(c Check) bool { return r.countsOnlySilentClients(&Step{Action: ActionPause}, &c) }
	anyNodePaused := slices.Contains(slices.Collect(maps.Values(r.paused)), true)
	if anyNodePaused && slices.ContainsFunc(slices.Concat(step.Until, step.Assert), isSilentCheck) {
		step.Warnings = []string{
			step.At.String() +
				": clients that send no requests cannot notice pause: give them a behaviour such as metadata",
		}
	}
	r.checkLength(path+".name", "name", f.Name)
	step.Name = cmp.Or(strings.Join(strings.Fields(f.Name), " "), step.defaultName())
	return step
}

// keysInFileOrder returns the keys of the mapping at path in the order of the text.
func keysInFileOrder[K ~string, V any](r *resolver, path string, m map[K]V) []K {
	return slices.SortedFunc(maps.Keys(m), func(a, b K) int {
		x, y := r.positions[path+"."+string(a)], r.positions[path+"."+string(b)]
		return cmp.Or(cmp.Compare(x.line, y.line), cmp.Compare(x.column, y.column), cmp.Compare(a, b))
	})
}

// defaultName returns the name of a step that has no "name" key, such as "stop broker1".
func (s *Step) defaultName() string {
	switch {
	case s.Program.Name != "":
		return "exec " + s.Program.Name
	case s.Action != ActionNone:
		return strings.TrimSpace(string(s.Action) + " " + strings.Join(slices.Concat(s.Names, s.Programs), ", "))
	case s.For > 0:
		return "wait " + s.For.String()
	case len(s.Until) > 0:
		return "wait"
	}
	return "assert"
}

// checkWait reports a step that is empty, or whose "until", "for" and "timeout" keys contradict each other or have no
// effect. It also reports conditions that would prove nothing, because they are checked too early or hold from the
// start of the step.
func (r *stepResolver) checkWait(path string, f *FileStep, s *Step) {
	traits := s.Action.traits()
	waitsForExit := (traits.Runs || s.Exit != nil) && !s.Program.Background
	waits := len(f.Until) > 0 || s.For > 0
	isSilentCheck := func(c Check) bool { return r.countsOnlySilentClients(s, &c) }
	canDetectAction := func(c Check) bool { return !isSilentCheck(c) && !holdsAtStart(c) }
	switch {
	case len(f.Until) > 0 && s.For > 0:
		r.errorAt(path+".for", "a step waits with until or with for: use two steps for both")
	case f.Timeout != "" && len(f.Until) == 0 && !waitsForExit:
		r.errorAt(path+".timeout", "timeout has no effect without until: to wait for a time, use for")
	case s.Action == ActionNone && !waits && len(f.Assert) == 0:
		r.errorAt(path, "the step is empty: want an action, until, for or assert")
	case traits.Connects && !waits && len(f.Assert) > 0:
		r.errorAt(path+".assert", "assert would be checked before the clients have connected: add until or for")
	case traits.Connects && len(s.Until) > 0 && !slices.ContainsFunc(s.Until, needsClients):
		r.errorAt(path+".until",
			"until holds before a client has connected: wait for a condition such as connected, or use for")
	case traits.Runs && !waitsForExit && !waits && len(f.Assert) > 0:
		r.errorAt(path+".assert",
			"assert would be checked before the background program has done anything: add until or for")
	case slices.ContainsFunc(s.Until, isSilentCheck) && !slices.ContainsFunc(s.Until, canDetectAction):
		r.errorAt(path+".until",
			"clients that send no requests cannot notice %s: give them a behaviour such as metadata", s.Action)
	case waitsForExit || traits.TakesTime:
		// These actions take time, so counters can change even without a wait.
	case len(s.Until) > 0 && !slices.ContainsFunc(s.Until, func(c Check) bool { return !holdsAtStart(c) }):
		r.errorAt(path+".until", "until holds at once, because counters start at 0 in each step: use for and assert")
	case !waits:
		if i := slices.IndexFunc(s.Assert, holdsAtStart); i >= 0 {
			r.errorAt(path+".assert", "%s holds at once, because counters start at 0 in each step: add until or for",
				s.Assert[i].String())
		}
	}
}

// Disturbs reports whether the step may break a group's connections without the clients being notified.
func (s *Step) Disturbs(group *Clients, lab *Lab) bool {
	// A Step that was constructed in Go code instead of parsed from a file may have an unknown action.
	if !slices.Contains(action.Names(), string(s.Action)) || !s.Action.traits().Disturbs {
		return false
	}
	betweenNodes := !slices.ContainsFunc(lab.Subnets, func(n Subnet) bool { return slices.Contains(s.Names, n.Name) })
	return betweenNodes || group.comesFrom(s.Names)
}

// countsOnlySilentClients reports whether c could not detect the effect of step s. That is the case if c is on the
// "connected" or "waiting" metric, it covers at least one connected group that s disturbs, and none of those groups
// sends requests.
func (r *stepResolver) countsOnlySilentClients(s *Step, c *Check) bool {
	if !c.Metric.Is(condition.Connected, condition.Waiting) {
		return false
	}
	if !s.Action.traits().Disturbs {
		return false
	}
	foundSilentGroup := false
	for i := range r.groups {
		g := &r.groups[i]
		isCovered := c.Prefix == "" || c.Prefix == g.Name
		if !r.connected[g.Name] || !isCovered || !s.Disturbs(g, r.lab) {
			continue
		}
		if g.sendsRequests() {
			return false
		}
		foundSilentGroup = true
	}
	return foundSilentGroup
}

// holdsAtStart reports whether c is already true when a step begins, because it is on a counter and holds at 0.
func holdsAtStart(c Check) bool { return c.Metric.Counter && c.HoldsAtZero() }

// needsClients reports whether c can hold only after newly started clients have done something.
func needsClients(c Check) bool {
	return !c.HoldsAtZero() || c.Metric.Is(condition.Waiting) || c.Metric.IsLatency()
}
