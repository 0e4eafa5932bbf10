package conntimeline

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

const (
	maxConnections = "max.connections"
	maxSSL         = "max.ssl.connections"
	maxPerIP       = "max.connections.per.ip"
	creationRate   = "max.connection.creation.rate"
	// stoppedKey is the key of a change that says whether a broker is stopped.
	stoppedKey = "(stopped)"
	// valuesNamed is how many values of a rate a note has.
	valuesNamed = 6
)

type change struct {
	at               time.Duration
	node, key, value string
}

// Configure records that a broker's dynamic config has changed. The value "" restores that of its file.
func (r *Recorder) Configure(node, key, value string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changes = append(r.changes, change{time.Since(r.began), node, key, value})
}

// SetStopped records whether a broker is stopped. Its limits then do not count, unless all brokers are.
func (r *Recorder) SetStopped(node string, stopped bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped[node] != stopped {
		r.stopped[node], r.changes = stopped, append(r.changes, change{time.Since(r.began), node, stoppedKey, strconv.FormatBool(stopped)})
	}
}

// split returns the listener of a config, or "", and its name without the listener's prefix.
func split(key string) (listener, name string) {
	rest, ok := strings.CutPrefix(key, "listener.name.")
	if !ok {
		return "", key
	}
	listener, name, _ = strings.Cut(rest, ".")
	return listener, name
}

// scope says which connections a limit counts, or is "" for all.
func scope(key string) string {
	if listener, _ := split(key); listener != "" {
		return "listener " + strings.ToUpper(listener)
	}
	return map[string]string{maxSSL: "TLS listeners", maxPerIP: "each address"}[key]
}

// keys returns the limits that any broker had at any time.
func (r *Recorder) keys() []string {
	var keys []string
	for _, n := range r.brokers {
		for key := range n.Config {
			keys = append(keys, key)
		}
	}
	for _, c := range r.changes {
		keys = append(keys, c.key)
	}
	keys = slices.DeleteFunc(keys, func(key string) bool {
		_, name := split(key)
		return !slices.Contains([]string{maxConnections, maxSSL, maxPerIP, creationRate}, name)
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}

// limits returns the lines of a limit, or a sentence about one that has no line among counts.
func (r *Recorder) limits(key string) (lines []report.Limit, note []string) {
	name := key
	if len(r.brokers) > 1 {
		name += ", sum of the running brokers"
	}
	lines, partial := r.periods(key, name)
	if partial {
		note = append(note, key+" is not drawn while only some brokers have it.")
	}
	if _, config := split(key); config != creationRate || len(lines) == 0 {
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
func (r *Recorder) periods(key, name string) (all []report.Limit, partial bool) {
	const oneStep = time.Second // changes of several brokers that are this close are one
	dynamic, running := map[string]string{}, r.brokers
	stopped := map[string]bool{}
	apply := func(at time.Duration) {
		sum, having := sumOf(running, key, dynamic)
		partial = partial || having > 0 && having < len(running)
		all = follow(all, report.Limit{Name: name, Scope: scope(key), Value: sum, From: at}, having == len(running))
	}
	apply(0)
	changes := slices.DeleteFunc(slices.Clone(r.changes), func(c change) bool { return c.key != key && c.key != stoppedKey })
	for i, c := range changes {
		if c.key == key {
			dynamic[c.node] = c.value
		} else {
			stopped[c.node] = c.value == "true"
			running = r.running(stopped)
		}
		if i+1 == len(changes) || changes[i+1].node == c.node || changes[i+1].at-c.at > oneStep {
			apply(c.at)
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

// running returns the brokers that are not stopped, or all if none runs.
func (r *Recorder) running(stopped map[string]bool) []*topology.Node {
	if some := slices.DeleteFunc(slices.Clone(r.brokers), func(n *topology.Node) bool { return stopped[n.Name] }); len(some) > 0 {
		return some
	}
	return r.brokers
}

// sumOf adds a limit over the brokers that have it. dynamic has the values that replace those of their files.
func sumOf(brokers []*topology.Node, key string, dynamic map[string]string) (sum float64, having int) {
	for _, n := range brokers {
		if v, err := strconv.Atoi(strings.TrimSpace(cmp.Or(dynamic[n.Name], n.Config[key]))); err == nil && v < math.MaxInt32 {
			sum, having = sum+float64(v), having+1
		}
	}
	return sum, having
}

// limited returns the brokers' count that a limit applies to. It has no name if that count is not recorded.
func (r *Recorder) limited(key string) report.Series {
	if key == maxPerIP {
		return report.Series{}
	}
	listener, _ := split(key)
	series := r.brokerSeries("broker, "+scope(key), func(name string) bool {
		return key == maxConnections || key == maxSSL && r.isTLS(name) || strings.EqualFold(name, listener)
	})
	series.Scope = scope(key)
	return series
}

func (r *Recorder) isTLS(listener string) bool {
	return slices.ContainsFunc(r.brokers, func(n *topology.Node) bool {
		return slices.ContainsFunc(n.Listeners, func(l topology.Listener) bool {
			return strings.EqualFold(l.Name, listener) && strings.HasSuffix(l.Protocol, "SSL")
		})
	})
}
