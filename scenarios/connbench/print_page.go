package connbench

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// HTML is the run as one file that needs nothing else, compared with others where there are any.
func (r *Result) HTML(others []Named) ([]byte, error) {
	return Page(append([]Named{{r.Name(), r}}, others...)).HTML()
}

// Page is the report of at least one run. Its first section holds the key figures. Several runs are compared first, and then shown
// one by one.
func Page(runs []Named) *report.Page {
	if len(runs) > 1 {
		return comparisonPage(runs)
	}
	r := runs[0].Result
	target := cmp.Or(productTitle(r.Target.Product), strings.Join(r.Target.Servers, ", "))
	p := &report.Page{Title: "Connections: " + target, Lead: r.lead(), Sections: r.sections()}
	p.Verdict = &report.Verdict{State: r.Verdict.state(), Text: r.Verdict.Text}
	p.Sections[0].Headlines = headlines(runs)
	return p
}

// productTitle spells out a [TargetInfo.Product], and returns any other name as it is.
func productTitle(name string) string {
	if version, ok := strings.CutPrefix(name, "kafka:"); ok {
		return "Apache Kafka " + version
	}
	return cmp.Or(map[string]string{"broker": "brokerlab", "kafka": "Apache Kafka"}[name], name)
}

// state is the colour of a verdict. A run without checks neither passes nor fails, but it may not have found what it looked for.
func (v *Verdict) state() report.State {
	switch v.Kind {
	case EndMax, EndLimit, EndLatency:
		return ""
	case EndGone, EndMemory, EndFiles, EndRequests:
		return report.Failed
	default:
		return report.Skipped
	}
}

// lead says what was measured, when and where.
func (r *Result) lead() []string {
	host := "clients"
	if r.Load.Remote {
		host = "coordinator"
	}
	return append(r.Describe(), fmt.Sprintf("%s, %.0f s, %s on Linux %s %s with %d CPUs",
		r.Started.UTC().Format("2006-01-02 15:04:05 UTC"), r.Seconds, host, r.Host.Kernel, r.Host.Arch, r.Host.CPUs))
}

// sections are what explains the verdict of one run, and its details, which are collapsed.
func (r *Result) sections() []report.Section {
	rows := r.Table()
	verdict := report.Section{Name: "Result"}
	if len(r.Verdict.Candidates) > 0 {
		t := report.Table{Name: "candidates", Columns: []string{"cause", "evidence"}}
		for _, c := range r.Verdict.Candidates {
			if c.Limit != nil {
				c.Name = c.Limit.setting()
			}
			t.Rows = append(t.Rows, []string{c.Name, c.Why})
		}
		verdict.Tables = append(verdict.Tables, t)
	}
	if len(r.Verdict.Failures) > 0 {
		t := report.Table{Name: "client failures", Columns: []string{"clients", "outcome", "phase", "after", "error"}}
		for _, f := range r.Verdict.Failures {
			t.Rows = append(t.Rows, []string{number(f.Count), string(f.Outcome), string(f.Phase), fmt.Sprintf("%.1f s", f.After), f.Error})
		}
		verdict.Tables = append(verdict.Tables, t)
	}
	if len(r.Verdict.Log) > 0 {
		t := report.Table{Name: "the end of the target's log", Columns: []string{"line"}}
		for _, line := range r.Verdict.Log {
			t.Rows = append(t.Rows, []string{line})
		}
		verdict.Tables = append(verdict.Tables, t)
	}
	steps := report.Section{Name: "Steps", Collapsed: true, Text: bottlenecks(r.Steps), Plots: r.plots()}
	if len(r.Samples) > 0 {
		verdict.Chart = new(r.connectionsChart())
		verdict.Timelines = append(r.rateCharts(), r.memoryCharts()...)
		steps.Timelines = r.cpuCharts()
	}
	if len(rows) > 0 {
		steps.Tables = []report.Table{{Name: "per step", Columns: rows[0], Rows: rows[1:]}}
	}
	if peak := r.Peak(); peak != nil {
		steps.Latencies = append(peak.shown(), peak.shownRequests()...)
	}
	sections := []report.Section{verdict, steps}
	if a := r.AtLimit; a != nil {
		sections = append(sections, a.section())
	}
	return append(sections, report.Section{Name: "Notes", Collapsed: true, Text: r.Findings()})
}

// bottlenecks says of each step what kept it from being faster.
func bottlenecks(steps []Step) []string {
	var lines []string
	for i := range steps {
		lines = append(lines, fmt.Sprintf("Bottleneck of the step to %s connections: %s.", number(steps[i].Want), steps[i].Bottleneck))
	}
	return lines
}

// shown are the latencies of a step that has any.
func (s *Step) shown() []report.Latency {
	all := []report.Latency{s.Connect, s.First}
	for _, l := range []*report.Latency{s.TLS, s.SASL} {
		if l != nil {
			all = append(all, *l)
		}
	}
	all = slices.DeleteFunc(all, func(l report.Latency) bool { return l.Count == 0 })
	for i := range all {
		if all[i].Name += fmt.Sprintf(" in the step to %s connections", number(s.Want)); all[i].Count > int64(s.New) {
			all[i].Name += ", including clients that then failed"
		}
	}
	return all
}

// plots are the figures of steps over the number of connections.
func (r *Result) plots() []report.Plot {
	labels := make([]string, len(r.Steps))
	for i := range r.Steps {
		labels[i] = number(r.Steps[i].Connections)
	}
	line := func(name string, role report.Role, of func(*Step) float64) report.Line {
		l := report.Line{Name: name, Role: role}
		for i := range r.Steps {
			v := of(&r.Steps[i])
			if math.IsNaN(v) {
				l.Values = append(l.Values, nil)
			} else {
				l.Values = append(l.Values, &v)
			}
		}
		return l
	}
	millis := func(of func(*Step) int64) func(*Step) float64 {
		return func(s *Step) float64 { return float64(of(s)) / 1e3 }
	}
	micros := func(of func(*CPU) float64) func(*Step) float64 {
		return func(s *Step) float64 {
			if s.CPU == nil || of(s.CPU) == 0 {
				return math.NaN()
			}
			return of(s.CPU)
		}
	}
	plots := []report.Plot{
		{Name: "time to the first response", Unit: "ms", Lines: []report.Line{
			line("p50", "", millis(func(s *Step) int64 { return s.First.P50 })),
			line("p99", "", millis(func(s *Step) int64 { return s.First.P99 })),
		}},
		{Name: "new connections per second", Lines: []report.Line{line("clients", report.RoleClients, func(s *Step) float64 { return s.PerSecond })}},
		{Name: "memory per connection", Unit: "bytes", Lines: []report.Line{
			line("broker, right after the step", "", pointed(func(s *Step) *float64 { return s.StormBytes })),
			line("broker, idle", report.RoleBroker, pointed(func(s *Step) *float64 { return s.SettledBytes })),
			line("kernel", report.RoleKernel, pointed(func(s *Step) *float64 { return s.KernelBytes })),
		}, Note: "Growth of the broker's resident memory since before the first step. Kernel memory covers both ends if both are on this machine."},
		{Name: "CPU time per connection", Unit: "µs", Lines: []report.Line{
			line("broker", report.RoleBroker, micros(func(c *CPU) float64 { return c.TargetMicros })),
			line("clients", report.RoleClients, micros(func(c *CPU) float64 { return c.ClientMicros })),
		}},
	}
	for i := range plots {
		plots[i].Labels, plots[i].Note = labels, strings.TrimSpace("By the connections at the end of each step. "+plots[i].Note)
		plots[i].Lines = slices.DeleteFunc(plots[i].Lines, empty)
	}
	return slices.DeleteFunc(plots, func(p report.Plot) bool { return len(p.Lines) == 0 || len(p.Labels) == 0 })
}

// empty tells whether l has no value at all.
func empty(l report.Line) bool {
	return !slices.ContainsFunc(l.Values, func(v *float64) bool { return v != nil })
}

func (a *AtLimit) section() report.Section {
	s := report.Section{Name: "At the limit", Collapsed: true, Text: a.findings()}
	before, during := a.Before, a.During
	before.Name, during.Name = "requests of connected clients, before the first step", "requests of connected clients, after the last step"
	for _, l := range []report.Latency{before, during} {
		if l.Count > 0 {
			s.Latencies = append(s.Latencies, l)
		}
	}
	if a.Admission != nil {
		s.Latencies = append(s.Latencies, *a.Admission)
	}
	if a.Rate == nil {
		return s
	}
	plot := report.Plot{Name: "admitted per second, " + a.Rate.Limit.Key, Lines: []report.Line{{Name: "measured", Role: report.RoleClients}, {Name: "Kafka's rule"}}}
	for i := range a.Rate.Admitted {
		plot.Labels = append(plot.Labels, fmt.Sprintf("%d s", i))
		plot.Lines[0].Values = append(plot.Lines[0].Values, new(float64(a.Rate.Admitted[i])))
		plot.Lines[1].Values = append(plot.Lines[1].Values, new(float64(a.Rate.Predicted[i])))
	}
	s.Plots = append(s.Plots, plot)
	return s
}
