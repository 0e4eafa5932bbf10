package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Tallies is what the clients saw in a period, by group.
type Tallies map[string]*fleet.Tally

// Extend adds a later period.
func (all Tallies) Extend(later Tallies) {
	for name, t := range later {
		if all[name] == nil {
			all[name] = fleet.NewTally()
		}
		all[name].Extend(t)
	}
}

// Sum returns the tally of one group, or of all if group is "".
func (all Tallies) Sum(group string) *fleet.Tally {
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

// Figures returns the gauges and counters by group, as far as each measures them.
func (all Groups) Figures() map[string]map[string]int {
	figures := map[string]map[string]int{}
	metrics := condition.ScenarioMetrics()
	for _, g := range all {
		gauges := map[condition.Family]int{
			condition.Connected: g.Connected, condition.Waiting: g.Waiting,
			condition.Connections: g.Open, condition.Working: g.Working,
		}
		own := map[string]int{}
		for _, m := range metrics {
			switch {
			case m.Prefix != condition.GroupPrefix, m.IsLatency(), g.metricSource(&m) == "":
			case m.Counter:
				own[m.Name] = g.Counts[fleet.Counter(m.Family)]
			default:
				own[m.Name] = gauges[m.Family]
			}
		}
		figures[g.Spec.Name] = own
	}
	return figures
}

// clientSource is the source of a metric that brokerlab's own clients measure.
const clientSource = "clients"

// metricSource returns what measures a metric for the group, or "" if nothing does.
func (g *Group) metricSource(m *condition.Metric) string {
	switch {
	case m.Is(condition.Rebalances) && plan.Subscribes(g.Spec):
		return "library"
	case m.Is(condition.Rebalances), g.Spec.App == nil && m.Has(condition.NeedsApp), plan.Unacknowledged(g.Spec, m):
		return ""
	case !g.isReal():
		return clientSource
	case m.Is(condition.Connections, condition.Attempts):
		return "kernel"
	case m.Is(plan.AppMetrics()...):
		return "library"
	}
	return ""
}

// LastErrors explains a step that did not pass by the groups that met an error. It says so if a group has recovered since.
func (all Groups) LastErrors() []string {
	var lines []string
	for _, g := range all {
		well, state := g.Connected, fmt.Sprintf("%d connected, %d waiting", g.Connected, g.Waiting)
		if g.Spec.App != nil {
			well, state = g.Working, fmt.Sprintf("%d of %d working", g.Working, g.Spec.Count)
		}
		if !g.isWaiting() {
			state += "; last error"
		}
		if well == g.Spec.Count && g.Counts[fleet.CountErrors] == 0 {
			state = fmt.Sprintf("all %s; recovered from", g.healthMetric())
		}
		if why := g.describeProblem(); why != "" {
			lines = append(lines, fmt.Sprintf("%s: %s: %s", g.Spec.Name, state, report.Clean(why))+g.earlierErrorsNote())
		}
	}
	const most = 20
	if len(lines) > most {
		lines = append(lines[:most], fmt.Sprintf("and %d more groups", len(lines)-most))
	}
	return lines
}

// earlierErrorsNote says why errors count whose operation began before the lab was changed. It is "" if there are none.
func (g *Group) earlierErrorsNote() string {
	if g.Health.EarlierErrors == 0 {
		return ""
	}
	return fmt.Sprintf(" (errors of operations from before a change: %d; they count because they expired, or ended more "+
		"than %v after it)", g.Health.EarlierErrors, condition.Overdue)
}

// Latencies are the fleet's names of the metrics.
func Latencies() map[condition.Family]fleet.Latency {
	return map[condition.Family]fleet.Latency{
		condition.Connect: fleet.ConnectLatency, condition.Handshake: fleet.TLSLatency,
		condition.Admission: fleet.AdmissionLatency, condition.Request: fleet.RequestLatency,
		condition.Delay: fleet.DelayLatency,
	}
}

// Absent names the clients that the step's conditions may not cover, although it passed.
func (all Groups) Absent() []string {
	var lines []string
	for _, g := range all {
		say := func(n int, text, lastError string) {
			if n > 0 {
				lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s: %d of %d %s: %s", g.Spec.Name, n, g.Spec.Count, text, report.Clean(lastError)), ": "))
			}
		}
		pace := "rate"
		if g.Spec.Parallel > 0 {
			pace = "rate or parallel"
		}
		say(g.NotDue, "clients have not started yet, because of their "+pace, "")
		if g.predatesChange() {
			say(g.running(), "clients have not connected since the change", "")
		}
		switch {
		case g.Spec.App != nil:
			say(g.NotWorking(), "applications are not working", g.describeProblem())
			lines = slices.Concat(lines, g.outageNote(), g.unownedPartitionNote(), g.slotRaceNote())
		case g.GaveUp > 0 && g.LastError != "":
			say(g.GaveUp, "clients have given up", g.LastError)
		case g.connectedInStep && g.Connected == 0 && g.hasUntil(), g.connectedInStep && g.Requests:
			say(g.Waiting, "clients are not connected", g.LastError)
		}
	}
	return lines
}

// Check judges a condition on a client metric.
func (all Groups) Check(kind string, c *topology.Check) CheckResult {
	m, until := &c.Metric, kind == "until"
	covered := slices.DeleteFunc(slices.Clone(all), func(g *Group) bool { return !plan.Covers(c, g.Spec.Name) })
	measured := slices.DeleteFunc(slices.Clone(covered), func(g *Group) bool { return g.metricSource(m) == "" })
	t := measured.sum(m.IsLatency())
	var o condition.Observation
	switch {
	case m.IsLatency():
		o = percentile(t, m, measured.metricSources(m))
	case m.Counter:
		o = measured.count(m)
	case m.Is(condition.Connections):
		o = condition.Exactly(float64(t.Open), measured.metricSources(m))
	case m.Is(condition.Working):
		o = condition.Between(float64(t.Working), float64(t.Working+t.Undecided), measured.metricSources(m))
		o = measured.withBadDraws(o)
	default:
		o = measured.withIdleProducers(gauge(t, m, until), m)
	}
	if why := covered.cannotMeasure(m); why != "" {
		return unmeasurable(kind, c, why, nil)
	}
	if models, why := covered.unmodelled(m); why != "" {
		return unmeasurable(kind, c, why, models)
	}
	if models, why := covered.unmodelledAttempts(c, &o); why != "" {
		return unmeasurable(kind, c, why, models)
	}
	q := evaluation{Check: c, observed: &o, isUntil: until, groups: measured, all: all, total: t}
	o.Gaps = q.gaps()
	result := Judge(kind, c, q.percentIfShare(o))
	if result.Outcome == outcome.Inconclusive {
		result.Models, result.Final = q.undecidedModels(q.percentIfShare(o))
		result.Final = result.Final || q.outlastsTimeout()
	}
	return q.openIfInFlight(result)
}

// unmeasurable returns the result of a condition that no wait can decide. models names the groups whose real libraries
// could decide the condition.
func unmeasurable(kind string, c *topology.Check, why string, models []string) CheckResult {
	result := Judge(kind, c, condition.Unavailable(why))
	result.Models = models
	result.Final = true
	return result
}

// cannotMeasure returns why one of the groups does not report a metric, or "".
func (all Groups) cannotMeasure(m *condition.Metric) string {
	for _, g := range all {
		if g.isReal() && g.metricSource(m) == "" && !m.Is(condition.Rebalances) {
			return fmt.Sprintf("the library of group %s does not report %s", g.Spec.Name, m.Name)
		}
		if g.Spec.App != nil && m.Is(condition.Throttled) && m.Unit == condition.Share {
			return "applications count throttled requests, but not all requests: compare throttled with a number"
		}
	}
	return ""
}

// sum adds the groups' tallies. Latencies are costly to sum, and are left out unless samples is set.
func (all Groups) sum(samples bool) *fleet.Tally {
	total := fleet.NewTally()
	for _, g := range all {
		t := *g.Tally
		t.Health.Outages = nil // they are by group
		if samples {
			total.GivenUp[fleet.AdmissionLatency] = append(total.GivenUp[fleet.AdmissionLatency], g.givenUpWaits...)
		} else {
			t.Finished, t.Pending, t.GivenUp = nil, nil, nil
		}
		total.Add(&t)
	}
	return total
}

// metricSources names what measures a metric for the groups.
func (all Groups) metricSources(m *condition.Metric) string {
	var names []string
	for _, g := range all {
		names = append(names, g.metricSource(m))
	}
	slices.Sort(names)
	return cmp.Or(strings.Join(slices.Compact(names), " and "), clientSource)
}

// gauge reads connected or waiting.
func gauge(t *fleet.Tally, m *condition.Metric, until bool) condition.Observation {
	low, high, note := t.Connected-t.Unconfirmed, t.Connected, clientSource
	if m.Is(condition.Waiting) {
		low, high = t.Waiting, t.Waiting+t.Unconfirmed
	}
	if t.Unconfirmed > 0 {
		note = fmt.Sprintf("%d clients have had no response since their network path changed or a node was paused", t.Unconfirmed)
	}
	if m.Is(condition.Waiting) && until && t.NotDue > 0 { // between two arrivals nobody is waiting
		high, note = high+t.NotDue, fmt.Sprintf("%d clients are not due yet", t.NotDue)
	}
	return condition.Between(float64(low), float64(high), note)
}

// percentile counts what has not finished with its wait so far, as a lower bound. Some connect, handshake or request is always under
// way: it is left to the next step, unless it has already taken longer than all that finished.
func percentile(t *fleet.Tally, m *condition.Metric, source string) condition.Observation {
	name := Latencies()[m.Family]
	pending, finished := t.Pending[name], t.Finished[name]
	if name != fleet.AdmissionLatency && len(finished) > 0 {
		usual := slices.Max(finished)
		if name == fleet.DelayLatency { // a backlog is no request that happens to be under way
			usual = min(usual, condition.Overdue)
		}
		if name == fleet.DelayLatency && t.Health.Oldest.Request != "" { // nor is one that has failed
			usual = 0
		}
		pending = slices.DeleteFunc(slices.Clone(pending), func(d time.Duration) bool { return d <= usual })
	}
	samples := condition.Samples{Finished: finished, Waiting: slices.Concat(pending, t.GivenUp[name])}
	if name == fleet.DelayLatency && len(samples.Waiting) > 0 {
		samples.Unlisted = t.Health.Unlisted
	}
	o := samples.Quantile(m.PerMillion)
	switch n := len(samples.Waiting) + samples.Unlisted; {
	case !o.Measured:
		o.Note = "no samples in this step"
	case n > 0:
		o.Note = fmt.Sprintf("%s: %d of %d samples did not finish", source, n, n+len(finished))
	case m.TooFewSamples(len(finished)):
		o.Note = fmt.Sprintf("%s: %d samples (the slowest)", source, len(finished))
	default:
		o.Note = fmt.Sprintf("%s: %d samples", source, len(finished))
	}
	return o
}
