package benchgate

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

const (
	connectedFigure = string(condition.Connected)
	noLimit         = "none"
	notRecorded     = "the run does not record it (older releases did not); run the benchmark again"
)

// metrics are the totals, and every other figure that a baseline compares.
func metrics() []condition.Metric {
	all := totals()
	units := map[string]condition.Unit{"microseconds": condition.Duration, "bytes": condition.Bytes, "perSecond": condition.PerSecond}
	for _, name := range connbench.FigureNames() {
		if !hasMetric(all, name) {
			all = append(all, condition.Metric{Name: name, Unit: units[connbench.FigureUnit(name)]})
		}
	}
	return all
}

func hasMetric(all []condition.Metric, name string) bool {
	return slices.ContainsFunc(all, func(m condition.Metric) bool { return m.Name == name })
}

// totals are the metrics of a whole run: the shared ones, and the benchmark's own.
func totals() []condition.Metric {
	return append(condition.Metrics(),
		condition.Metric{Name: "rate", Unit: condition.PerSecond},
		condition.Metric{Name: "limit", Names: []string{
			noLimit, connbench.MaxConnections, connbench.MaxSSLConnections, connbench.MaxPerIP, connbench.MaxPerIP + ".overrides",
			connbench.CreationRate, connbench.IPCreationRate,
			serverconfig.Prefix("*") + connbench.MaxConnections, serverconfig.Prefix("*") + connbench.CreationRate,
		}})
}

// unsupported is why the benchmark never measures m, or "".
func unsupported(m *condition.Metric) string {
	switch {
	case m.Is(condition.Denied, condition.Throttled):
		return "the benchmark does not count it; with --behaviour, any response with an error fails the run"
	case m.Has(condition.FromKernel) && !m.Is(condition.KernelOverflows):
		return "the benchmark does not read the eBPF counters (see brokerlab kernel show)"
	}
	return ""
}

// observe reads m from a run that has at least one step.
func observe(r *connbench.Result, m *condition.Metric) condition.Observation {
	if reason := unsupported(m); reason != "" {
		return condition.Unavailable(reason)
	}
	if m.Is(condition.Request) {
		return requestLatency(r, m.Percent)
	}
	if m.IsLatency() {
		return latency(r, m)
	}
	switch {
	case m.Is(condition.Connected):
		return condition.Exactly(float64(connected(r)), "clients")
	case m.Name == "limit":
		return limit(r)
	case m.Name == "rate":
		return rate(r)
	case m.Is(condition.BrokerRSS):
		return resident(r)
	case m.Is(condition.KernelOverflows), m.Name == "overflows":
		return overflows(r)
	}
	if !hasMetric(totals(), m.Name) {
		return highestStep(r, m)
	}
	return counter(r.Totals, m.Family)
}

// highestStep is the highest value of a figure of the steps.
func highestStep(r *connbench.Result, m *condition.Metric) condition.Observation {
	var values []float64
	for _, f := range connbench.NewComparison([]connbench.Named{{Result: r}}).Figures {
		if f.Name == m.Name {
			values = append(values, *f.Values[0])
		}
	}
	if len(values) == 0 {
		return condition.Unavailable("no step has this figure")
	}
	highest := slices.Max(values)
	if m.Unit == condition.Duration {
		highest /= 1e6
	}
	if why := understated(r, m.Name); why != "" {
		return condition.AtLeast(highest, why)
	}
	if len(values) < len(r.Steps) {
		return condition.AtLeast(highest, fmt.Sprintf("only %d of %d steps have this figure", len(values), len(r.Steps)))
	}
	return condition.Exactly(highest, "the highest step")
}

// understated says why a figure of the steps may be lower than the true value, or returns "".
func understated(r *connbench.Result, figure string) string {
	switch figure {
	case "response.p50", "response.p99", "sasl.p50", "sasl.p99":
		if slices.ContainsFunc(r.Steps, func(s connbench.Step) bool { return s.Failed > 0 }) {
			return "the highest step, without the clients that did not connect"
		}
	case "unconnected":
		if slices.ContainsFunc(r.Steps, func(s connbench.Step) bool { return s.Connections+s.Failed < s.Want }) {
			return "the highest step, without the clients that had not tried when the ramp stopped"
		}
	case "bytes.storm", "bytes.idle":
		if r.Target.Product != topology.Broker { // only a run that starts its broker records a product
			return "growth of resident memory, which misses what the broker reuses: use --target brokerlab, or for Java bytes.heap with --gc"
		}
	case "bytes.kernel":
		return "growth of the whole machine's socket memory, which falls when other programs close sockets"
	case "list":
		if len(r.Target.Servers) > 1 {
			return "the list of the first server only"
		}
	}
	return ""
}

func connected(r *connbench.Result) int {
	if r.Totals != nil {
		return r.Totals.Connected
	}
	return r.Verdict.Connections
}

func counter(t *connbench.Totals, name condition.Family) condition.Observation {
	if t == nil {
		return condition.Unavailable(notRecorded)
	}
	if name == condition.BrokerConnections {
		if t.Listed == nil {
			return condition.Unavailable("the target did not list its connections; Apache Kafka has no such request")
		}
		return condition.Exactly(float64(*t.Listed), "the broker's list")
	}
	n, ok := map[condition.Family]int{
		condition.Waiting: t.Waiting, condition.Attempts: t.Attempts, condition.Refused: t.Refused,
		condition.Dropped: t.Dropped, condition.Failed: t.Failed,
	}[name]
	if !ok {
		return condition.Unavailable("the benchmark does not measure it")
	}
	if name == condition.Failed {
		return condition.Exactly(float64(n), "clients with a TLS or SASL error; waiting and refused ones do not count")
	}
	return condition.Exactly(float64(n), "clients")
}

func latency(r *connbench.Result, m *condition.Metric) condition.Observation {
	if r.Totals == nil {
		return latencyOfSteps(r, m)
	}
	p := map[condition.Family]*connbench.Percentiles{
		condition.Connect: r.Totals.Connect, condition.Handshake: r.Totals.Handshake, condition.Admission: r.Totals.Admission,
	}[m.Family]
	if p == nil {
		return condition.Unavailable("no samples")
	}
	source := fmt.Sprintf("%d clients", p.Count)
	if p.Unfinished > 0 {
		source += fmt.Sprintf(", of which %d never finished and count with their wait so far", p.Unfinished)
	}
	i := map[int]connbench.Interval{50: p.P50, 90: p.P90, 99: p.P99, 100: p.Max}[m.Percent]
	if i.AtMost == nil {
		return condition.AtLeast(i.AtLeast, source)
	}
	return condition.Between(i.AtLeast, *i.AtMost, source)
}

// latencyOfSteps serves runs without totals. A percentile of all steps together lies between the lowest and the highest of the steps'
// own. Those leave out the clients that failed, so they say nothing where there were any.
func latencyOfSteps(r *connbench.Result, m *condition.Metric) condition.Observation {
	var seconds []float64
	for i := range r.Steps {
		s := &r.Steps[i]
		byFamily := map[condition.Family]*report.Latency{condition.Connect: &s.Connect, condition.Handshake: s.TLS}
		l, recorded := byFamily[m.Family]
		if !recorded || s.Failed > 0 {
			return condition.Unavailable(notRecorded)
		}
		if l != nil && l.Count > 0 {
			seconds = append(seconds, float64(map[int]int64{50: l.P50, 90: l.P90, 99: l.P99, 100: l.Max}[m.Percent])/1e6)
		}
	}
	switch {
	case len(seconds) == 0:
		return condition.Unavailable("no samples")
	case m.Percent == 100:
		return condition.Exactly(slices.Max(seconds), "clients")
	}
	return condition.Between(slices.Min(seconds), slices.Max(seconds), "the lowest and the highest step")
}

// limit is the configured value and the config name of the limit that the verdict names. Where the ramp met no limit, any limit lies at
// or above its size.
func limit(r *connbench.Result) condition.Observation {
	v := &r.Verdict
	hasRate := slices.ContainsFunc(r.Limits, func(l connbench.LimitValue) bool {
		return l.Name == connbench.CreationRate || l.Name == connbench.IPCreationRate
	})
	switch {
	case v.Kind == connbench.EndLimit && v.Limit != nil && v.Certain:
		o := condition.Exactly(v.Limit.Value, v.Limit.String())
		o.Name, _, _ = strings.Cut(v.Limit.Key, " ") // an address may follow
		return o
	case v.Kind != connbench.EndMax || !v.Certain || !r.LimitsKnown():
		return condition.Unavailable("the verdict does not settle it: " + v.Text)
	case r.Totals == nil && hasRate:
		return condition.Unavailable("the release that saved the run did not detect a rate that only delays clients")
	}
	o := condition.AtLeast(float64(v.Connections), fmt.Sprintf("no limit was reached at %d connections", v.Connections))
	o.Name = noLimit
	return o
}

func rate(r *connbench.Result) condition.Observation {
	added, seconds := 0, 0.0
	for i := range r.Steps {
		added, seconds = added+r.Steps[i].New, seconds+r.Steps[i].Seconds
	}
	perSecond := float64(added) / seconds
	if math.IsNaN(perSecond) || math.IsInf(perSecond, 0) {
		return condition.Unavailable("the steps took no time")
	}
	return condition.Exactly(perSecond, fmt.Sprintf("%d clients connected in %.2f s", added, seconds))
}

func resident(r *connbench.Result) condition.Observation {
	source := r.Target.Processes()
	switch last := &r.Steps[len(r.Steps)-1]; {
	case last.Settled != nil:
		return condition.Exactly(float64(last.Settled.Resident), source+", idle after the last step")
	case last.Storm != nil:
		return condition.Exactly(float64(last.Storm.Resident), source+" at the end of the last step")
	}
	if len(r.Target.PIDs) > 0 {
		return condition.Unavailable("the run has no memory figure: run the benchmark again with this assertion")
	}
	return condition.Unavailable("the target's process is not known: use --pid, --lab or --target")
}

// overflows come from a counter of the first process's network namespace, which other listeners in it raise too.
func overflows(r *connbench.Result) condition.Observation {
	if len(r.Target.Proxies) > 0 {
		return condition.Unavailable("the clients connected to a proxy, whose accept queue is not read")
	}
	if len(r.Target.PIDs) > 1 {
		return condition.Unavailable("overflows are read for the first of the target's processes only")
	}
	sum := 0.0
	for i := range r.Steps {
		if r.Steps[i].Overflows == nil {
			return condition.Unavailable("the target's network namespace could not be read: use --pid, --lab or --target")
		}
		sum += float64(*r.Steps[i].Overflows)
	}
	if r.Totals != nil && r.Totals.OwnNetwork {
		return condition.Exactly(sum, "ListenOverflows of the target's network namespace")
	}
	return condition.Between(0, sum, "ListenOverflows of a network namespace that other programs may share")
}
