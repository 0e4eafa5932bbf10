package scenariofile

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// tallies is what the clients saw in a period, by group.
type tallies map[string]*fleet.Tally

func (all tallies) extend(later tallies) {
	for name, t := range later {
		if all[name] == nil {
			all[name] = fleet.NewTally()
		}
		all[name].Extend(t)
	}
}

// sum returns the tally of one group, or of all if group is "".
func (all tallies) sum(group string) *fleet.Tally {
	if t := all[group]; t != nil {
		return t
	}
	total := fleet.NewTally()
	for _, t := range all {
		if group == "" {
			total.Add(t)
		}
	}
	return total
}

// withoutSamples returns the tallies without their latencies, which are costly to sum.
func (all tallies) withoutSamples() tallies {
	light := tallies{}
	for name, t := range all {
		short := *t
		short.Finished, short.Pending, short.GivenUp = nil, nil, nil
		light[name] = &short
	}
	return light
}

// figures returns the gauges and counters by group.
func (all tallies) figures() map[string]map[string]int {
	groups := map[string]map[string]int{}
	for name, t := range all {
		groups[name] = map[string]int{"connected": t.Connected, "waiting": t.Waiting}
		for _, m := range condition.ScenarioMetrics() {
			if m.Counter && m.Prefix == condition.GroupPrefix {
				groups[name][m.Name] = t.Counts[fleet.Counter(m.Name)]
			}
		}
	}
	return groups
}

// lastErrors explains a step that did not pass by the groups that met an error. It says so if a group has recovered since.
func (r *run) lastErrors() []string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(r.tallies)) {
		t := r.tallies[name]
		state := fmt.Sprintf("%d connected, %d waiting; last error", t.Connected, t.Waiting)
		if t.Connected == r.group(name).Count && t.Counts[fleet.CountErrors] == 0 {
			state = "all connected; recovered from"
		}
		if t.LastError != "" {
			lines = append(lines, fmt.Sprintf("%s: %s: %s", name, state, report.Clean(t.LastError)))
		}
	}
	const most = 20
	if len(lines) > most {
		lines = append(lines[:most], fmt.Sprintf("and %d more groups", len(lines)-most))
	}
	return lines
}

// latencies are the fleet's names of the metrics.
func latencies() map[string]fleet.Latency {
	return map[string]fleet.Latency{
		"connect": fleet.ConnectLatency, "handshake": fleet.TLSLatency, "admission": fleet.AdmissionLatency, "request": fleet.RequestLatency,
	}
}

// absent names the clients that the step's conditions do not cover, although it passed.
func (r *run) absent() []string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(r.tallies)) {
		t, count := r.tallies[name], r.group(name).Count
		if t.NotDue > 0 {
			pace := "rate"
			if r.group(name).Parallel > 0 {
				pace = "rate or parallel"
			}
			lines = append(lines, fmt.Sprintf("%s: %d of %d clients have not started yet, because of their %s", name, t.NotDue, count, pace))
		}
		if t.GaveUp > 0 && t.LastError != "" {
			lines = append(lines, fmt.Sprintf("%s: %d of %d clients have given up: %s", name, t.GaveUp, count, report.Clean(t.LastError)))
		}
	}
	return lines
}

// check judges a condition on a client metric.
func (all tallies) check(kind string, c *topology.Check) CheckResult {
	if c.Metric.Latency == "" {
		all = all.withoutSamples()
	}
	o, doubt := observeClients(all.sum(c.Prefix), &c.Metric, kind == "until")
	result := judge(kind, c, o, doubt)
	if result.Outcome == Failed || !ofResponses(&c.Metric) && c.Metric.Latency != "request" {
		return result
	}
	if unheard := all.unheard(c, o); unheard != "" {
		result.Outcome, result.Note, result.awaitsResponse = Inconclusive, unheard, true
	}
	return result
}

// unheard names a group whose missing responses could break a condition on responses, or returns "". The responses of other
// clients say nothing about those that are throttled or get none.
func (all tallies) unheard(c *topology.Check, o condition.Observation) string {
	holdsUpTo := func(high float64) bool {
		return c.Check(condition.Between(o.Low, max(o.High, high), "")).Outcome == condition.Passed
	}
	if holdsUpTo(math.MaxInt64) {
		return ""
	}
	throttling := c.Metric.Latency != "" || fleet.Counter(c.Metric.Name) == fleet.CountThrottled && !holdsUpTo(float64(all.sum(c.Prefix).Throttled))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t := all[name]
		silent := t.Requests && t.Connected+t.Waiting > 0 && t.Counts[fleet.CountResponses] == 0
		switch {
		case c.Prefix != "" && c.Prefix != name:
		case t.Throttled > 0 && (throttling || silent):
			return fmt.Sprintf("group %s is still throttled: %d of its clients had a throttle time in their latest response", name, t.Throttled)
		case silent && c.Prefix == "" && c.Check(o).Outcome == condition.Passed:
			return fmt.Sprintf("group %s got no response in this step: wait longer, or check the other groups by name", name)
		}
	}
	return ""
}

// ofResponses reports whether m counts a part of the responses.
func ofResponses(m *condition.Metric) bool {
	return slices.Contains([]fleet.Counter{fleet.CountErrors, fleet.CountDenied, fleet.CountThrottled}, fleet.Counter(m.Name))
}

// observeClients reads a client metric. A doubt says why the value cannot make a condition pass.
func observeClients(t *fleet.Tally, m *condition.Metric, until bool) (o condition.Observation, doubt string) {
	switch {
	case m.Latency != "":
		o = percentile(t, m)
	case m.Counter:
		o = condition.Exactly(float64(t.Counts[fleet.Counter(m.Name)]), "clients")
	case m.Name == "connections":
		o = condition.Exactly(float64(t.Open), "clients")
	case m.Name == "working":
		o = condition.Between(float64(t.Working), float64(t.Working+t.Undecided), "clients")
	default:
		o = gauge(t, m.Name, until)
	}
	switch {
	case !t.Started:
		doubt = "no step has connected these clients yet"
	case m.Latency != "" && until && t.NotDue > 0:
		doubt = fmt.Sprintf("%d clients are not due yet", t.NotDue)
	case ofResponses(m) && t.Counts[fleet.CountResponses] == 0:
		doubt = "the clients got no response in this step (only metadata, produce and consume clients send requests)"
	case m.Counter && t.GaveUp > 0 && t.Connected+t.Waiting+t.NotDue == 0 && len(t.Counts) == 0:
		doubt = "all of these clients gave up in an earlier step, and do not reconnect"
	}
	return o, doubt
}

// gauge reads connected or waiting.
func gauge(t *fleet.Tally, name string, until bool) condition.Observation {
	low, high, note := t.Connected-t.Unconfirmed, t.Connected, "clients"
	if name == "waiting" {
		low, high = t.Waiting, t.Waiting+t.Unconfirmed
	}
	if t.Unconfirmed > 0 {
		note = fmt.Sprintf("%d clients have had no response since their network path changed", t.Unconfirmed)
	}
	if name == "waiting" && until && t.NotDue > 0 { // between two arrivals nobody is waiting
		high, note = high+t.NotDue, fmt.Sprintf("%d clients are not due yet", t.NotDue)
	}
	return condition.Between(float64(low), float64(high), note)
}

// percentile counts what has not finished with its wait so far, as a lower bound. Some connect, handshake or request is always under
// way: it is left to the next step, unless it has already taken longer than all that finished.
func percentile(t *fleet.Tally, m *condition.Metric) condition.Observation {
	name := latencies()[m.Latency]
	pending, finished := t.Pending[name], t.Finished[name]
	if name != fleet.AdmissionLatency && len(finished) > 0 {
		slowest := slices.Max(finished)
		pending = slices.DeleteFunc(slices.Clone(pending), func(d time.Duration) bool { return d <= slowest })
	}
	samples := condition.Samples{Finished: finished, Waiting: slices.Concat(pending, t.GivenUp[name])}
	o := samples.Percentile(m.Percent)
	switch n := len(samples.Waiting); {
	case !o.Measured:
		o.Note = "no samples in this step"
	case n > 0:
		o.Note = fmt.Sprintf("clients: %d of %d samples did not finish", n, n+len(finished))
	default:
		o.Note = fmt.Sprintf("clients: %d samples", len(finished))
	}
	return o
}
