package conntimeline

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// A scope says which connections a limit counts. It is "" for all.
const (
	listenerScope = "listener " // followed by its name
	tlsScope      = "TLS listeners"
	addressScope  = "each address"
)

// valuesNamed is how many values of a rate a note has.
const valuesNamed = 6

type limit struct {
	key, scope string
	rate       bool
}

// change records whether a broker is stopped and which limits it has, from one point of the timeline onwards.
type change struct {
	at      time.Duration
	node    string
	stopped bool
	limits  map[limit]int64 // only the limits that are set
}

// Configure records that a broker's dynamic config has changed. A nil value restores that of its file.
func (r *Recorder) Configure(name, key string, value *string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.nodes[name]
	delete(n.dynamic, key)
	if value != nil {
		n.dynamic[key] = *value
	}
	r.recordLimits(n, time.Since(r.began))
}

// Dynamic returns the dynamic configs that a broker has now.
func (r *Recorder) Dynamic(name string) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.nodes[name].dynamic)
}

// Configs returns the configs that a broker has now. The caller must not modify them.
func (r *Recorder) Configs(name string) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[name].configs
}

// SetStopped records whether a broker is stopped. Its limits then do not count, unless all brokers are.
func (r *Recorder) SetStopped(name string, stopped bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.nodes[name]; n != nil && n.stopped != stopped {
		n.stopped = stopped
		r.recordLimits(n, time.Since(r.began))
	}
}

func (r *Recorder) recordLimits(n *node, at time.Duration) {
	n.configs, _ = r.configs(n.Node, n.dynamic) // without them, its limits and counts are unknown
	c := change{at, n.Name, n.stopped, map[limit]int64{}}
	all := kafkalimits.FromProperties(n.configs, nil).Limits
	for i := range all {
		l := &all[i]
		scope := map[string]string{kafkalimits.MaxSSLConnections: tlsScope, kafkalimits.MaxPerIP: addressScope}[l.Name]
		if l.SetBy != l.Name { // an inherited limit shares the line of the broker's
			scope = listenerScope + l.ListenerName
		}
		if l.Value != protocol.NoLimit {
			c.limits[limit{l.SetBy, scope, l.Name == kafkalimits.CreationRate}] = l.Value
		}
	}
	r.changes = append(r.changes, c)
}

// everSet returns the limits that any broker had at any time.
func (r *Recorder) everSet() []limit {
	all := map[limit]int64{}
	for _, c := range r.changes {
		maps.Copy(all, c.limits)
	}
	return slices.SortedFunc(maps.Keys(all), func(a, b limit) int { return strings.Compare(a.key, b.key) })
}

// lines returns the lines of a limit, or a sentence about one that has no line among counts.
func (r *Recorder) lines(of limit) (lines []report.Limit, note []string) {
	name := of.key
	if len(r.nodes) > 1 {
		name += ", sum of the running brokers"
	}
	lines, partial := r.periods(of, name)
	if partial {
		note = append(note, of.key+" is not drawn while only some brokers have it.")
	}
	if !of.rate || len(lines) == 0 {
		return lines, note
	}
	var values []string
	for _, l := range lines[:min(len(lines), valuesNamed)] {
		values = append(values, fmt.Sprintf("%.0f/s from %.1f s", l.Value, l.From.Seconds()))
	}
	if len(lines) > valuesNamed {
		values = append(values, "…")
	}
	return nil, append(note, name+": "+strings.Join(values, ", ")+".")
}

// periods returns the sum of a limit for each period in which all brokers had it. partial says that only some had it at the end of
// a change.
func (r *Recorder) periods(of limit, name string) (all []report.Limit, partial bool) {
	const oneStep = time.Second // changes of several brokers that are this close are one
	var changes []change
	now := map[string]change{}
	for _, c := range r.changes {
		before, seen := now[c.node]
		old, had := before.limits[of]
		if value, has := c.limits[of]; !seen || before.stopped != c.stopped || had != has || old != value {
			changes, now[c.node] = append(changes, c), c
		}
	}
	for i, c := range changes {
		now[c.node] = c
		last := i+1 == len(changes) || i+1 == len(r.nodes) // the first changes are each broker's initial state
		if last || i >= len(r.nodes) && (changes[i+1].node == c.node || changes[i+1].at-c.at > oneStep) {
			sum, having, running := sumOf(of, now)
			partial = partial || having > 0 && having < running
			next := report.Limit{Name: name, Scope: of.scope, Value: sum, From: c.at, LegendOnly: of.scope == addressScope}
			all = follow(all, next, having == running)
		}
	}
	return all, partial
}

// follow ends the last period where next begins, unless they have one value. next is added only if it applies.
func follow(all []report.Limit, next report.Limit, applies bool) []report.Limit {
	if n := len(all); n > 0 && all[n-1].Until == 0 {
		if applies && all[n-1].Value == next.Value {
			return all
		}
		all[n-1].Until = next.From
	}
	if applies {
		return append(all, next)
	}
	return all
}

// sumOf adds a limit over the running brokers that have it. If none runs, all count.
func sumOf(of limit, brokers map[string]change) (sum float64, having, running int) {
	someRun := slices.ContainsFunc(slices.Collect(maps.Values(brokers)), func(c change) bool { return !c.stopped })
	for _, c := range brokers {
		if c.stopped && someRun {
			continue
		}
		running++
		if value, has := c.limits[of]; has {
			sum, having = sum+float64(value), having+1
		}
	}
	return sum, having, running
}
