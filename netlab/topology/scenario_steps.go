package topology

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/condition/action"
)

const defaultStepTimeout = 30 * time.Second

// stepResolver follows the state of the lab from step to step, to refuse actions that would do nothing.
type stepResolver struct {
	*resolver
	lab    *Lab
	scope  condition.Scope
	groups []Clients

	connected map[string]bool         // by group
	stopped   map[string]bool         // by node
	paused    map[string]bool         // by node
	programs  map[string]bool         // by name, once a step has started it: whether it runs
	cut       map[[2]string]bool      // by sorted pair
	links     map[string]Link         // by subnet, once a step has changed it
	moved     map[string][]netip.Addr // by node, once a step has moved it
}

func newStepResolver(r *resolver, lab *Lab, groups []Clients) *stepResolver {
	var names []string
	for i := range groups {
		names = append(names, groups[i].Name)
	}
	return &stepResolver{
		resolver: r, lab: lab, groups: groups,
		scope: condition.Scope{
			Metrics: condition.ScenarioMetrics(), Groups: names, Nodes: lab.ClientBrokers(), Subnets: append(natural(r.sets), lab.subnetNames()...),
			AnyPercentile: true,
		},
		connected: map[string]bool{}, stopped: map[string]bool{}, paused: map[string]bool{}, programs: map[string]bool{},
		cut: map[[2]string]bool{}, links: map[string]Link{}, moved: map[string][]netip.Addr{},
	}
}

func (r *stepResolver) step(path string, f *FileStep) Step {
	s := Step{At: r.position(path)}
	actions := map[Action]any{
		ActionConnect: f.Connect, ActionDisconnect: f.Disconnect, ActionStop: f.Stop, ActionStart: f.Start, ActionKill: f.Kill,
		ActionRestart: f.Restart, ActionCut: f.Cut, ActionHeal: f.Heal, ActionLink: f.Link, ActionConfig: f.Config,
		ActionACLs: f.ACLs, ActionQuota: f.Quota, ActionExec: f.Exec, ActionAwait: f.Await, ActionPause: f.Pause, ActionResume: f.Resume,
		ActionCertificate: f.Certificate, ActionTrust: f.Trust, ActionPassword: f.Password, ActionUsePassword: f.UsePassword,
	}
	for _, a := range inFileOrder(r.resolver, path, actions) {
		at := path + "." + string(a)
		switch {
		case reflect.ValueOf(actions[a]).IsZero() && !r.written(at):
		case s.Action != ActionNone:
			r.at(at, "a step has one action, and this one has %s: move %s to a step of its own", s.Action, a)
		default:
			s.Action = a
			if names, ok := actions[a].(Strings); ok {
				s.Names = names
			}
			r.action(at, f, &s)
			r.refusePaused(at, &s)
		}
	}
	if s.How = cmp.Or(f.How, "fin"); f.How != "" && s.Action != ActionDisconnect {
		r.at(path+".how", "how has no effect without disconnect")
	}
	r.among(path+".how", "way to disconnect", s.How, []string{"fin", "rst", "vanish"})
	r.nodeChange(path+".with", f.With, &s)
	s.Exit = r.exit(path, f, &s)
	s.Timeout = r.duration(path, "timeout", f.Timeout, defaultStepTimeout)
	s.For = r.duration(path, "for", f.For, 0)
	s.Until = r.checks(path+".until", f.Until, &s, true)
	s.Assert = r.checks(path+".assert", f.Assert, &s, false)
	r.wait(path, f, &s)
	silent := func(c Check) bool { return r.countsOnlySilentClients(&Step{Action: ActionPause}, &c) }
	if slices.Contains(slices.Collect(maps.Values(r.paused)), true) && slices.ContainsFunc(slices.Concat(s.Until, s.Assert), silent) {
		s.Warnings = []string{s.At.String() + ": clients that send no requests cannot notice pause: give them a behaviour such as metadata"}
	}
	r.short(path+".name", "name", f.Name)
	s.Name = cmp.Or(strings.Join(strings.Fields(f.Name), " "), s.defaultName())
	return s
}

// inFileOrder returns the keys of the mapping at path in the order of the text.
func inFileOrder[K ~string, V any](r *resolver, path string, m map[K]V) []K {
	return slices.SortedFunc(maps.Keys(m), func(a, b K) int {
		x, y := r.places[path+"."+string(a)], r.places[path+"."+string(b)]
		return cmp.Or(cmp.Compare(x.line, y.line), cmp.Compare(x.column, y.column), cmp.Compare(a, b))
	})
}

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

// wait checks that the step waits in one way, and long enough for its conditions to mean something.
func (r *stepResolver) wait(path string, f *FileStep, s *Step) {
	does := s.Action.traits()
	program := (does.Runs || s.Exit != nil) && !s.Program.Background // the step waits for its end
	waits := len(f.Until) > 0 || s.For > 0
	silent := func(c Check) bool { return r.countsOnlySilentClients(s, &c) }
	switch {
	case len(f.Until) > 0 && s.For > 0:
		r.at(path+".for", "a step waits with until or with for: use two steps for both")
	case f.Timeout != "" && len(f.Until) == 0 && !program:
		r.at(path+".timeout", "timeout has no effect without until: to wait for a time, use for")
	case s.Action == ActionNone && !waits && len(f.Assert) == 0:
		r.at(path, "the step is empty: want an action, until, for or assert")
	case does.Connects && !waits && len(f.Assert) > 0:
		r.at(path+".assert", "assert would be checked before the clients have connected: add until or for")
	case does.Connects && len(s.Until) > 0 && !slices.ContainsFunc(s.Until, needsClients):
		r.at(path+".until", "until holds before a client has connected: wait for a condition such as connected, or use for")
	case does.Runs && !program && !waits && len(f.Assert) > 0:
		r.at(path+".assert", "assert would be checked before the background program has done anything: add until or for")
	case slices.ContainsFunc(s.Until, silent) && !slices.ContainsFunc(s.Until, func(c Check) bool { return !silent(c) && !holdsAtStart(c) }):
		r.at(path+".until", "clients that send no requests cannot notice %s: give them a behaviour such as metadata", s.Action)
	case program || does.TakesTime:
		// These actions take time, in which counters count.
	case len(s.Until) > 0 && !slices.ContainsFunc(s.Until, func(c Check) bool { return !holdsAtStart(c) }):
		r.at(path+".until", "until holds at once, because counters start at 0 in each step: use for and assert")
	case !waits:
		if i := slices.IndexFunc(s.Assert, holdsAtStart); i >= 0 {
			r.at(path+".assert", "%s holds at once, because counters start at 0 in each step: add until or for", s.Assert[i].String())
		}
	}
}

// Disturbs reports whether the step may break the connections of a group without its clients being told.
func (s *Step) Disturbs(c *Clients, lab *Lab) bool {
	if !slices.Contains(action.Names(), string(s.Action)) || !s.Action.traits().Disturbs { // a program may have made the step
		return false
	}
	betweenNodes := !slices.ContainsFunc(lab.Subnets, func(n Subnet) bool { return slices.Contains(s.Names, n.Name) })
	return betweenNodes || c.comesFrom(s.Names)
}

// countsOnlySilentClients reports whether c is a client gauge, and none of the disturbed groups in it sends requests.
func (r *stepResolver) countsOnlySilentClients(s *Step, c *Check) bool {
	if c.Metric.Name != "connected" && c.Metric.Name != "waiting" {
		return false
	}
	silent := false
	for i := range r.groups {
		g := &r.groups[i]
		if !r.connected[g.Name] || c.Prefix != "" && c.Prefix != g.Name || !s.Disturbs(g, r.lab) {
			continue
		}
		if g.sendsRequests() {
			return false
		}
		silent = true
	}
	return silent
}

func holdsAtStart(c Check) bool { return c.Metric.Counter && c.HoldsAtZero() }

// needsClients reports whether c can hold only after clients that have just been started have done something.
func needsClients(c Check) bool {
	return !c.HoldsAtZero() || c.Metric.Name == "waiting" || c.Metric.Latency != ""
}
