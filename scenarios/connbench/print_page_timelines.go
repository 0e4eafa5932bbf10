package connbench

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// drawnLimits returns the limit of the verdict or, without one, all limits that apply. The limits of several servers add up.
func (r *Result) drawnLimits(rates bool) []report.Limit { return r.limitLines(r.Verdict.Limit, rates) }

// limitLines returns the lines of a verdict's limit or, if that is nil, of all limits that apply.
func (r *Result) limitLines(verdict *LimitValue, rates bool) (lines []report.Limit) {
	limits := r.shownLimits()
	if verdict != nil {
		limits = []LimitValue{*verdict}
	}
	for _, l := range limits {
		line, sum, servers := report.Limit{Name: l.Key, Value: l.Value}, 0.0, 0
		for _, same := range r.Limits {
			if same.Key == l.Key {
				sum, servers = sum+same.Value, servers+1
			}
		}
		switch {
		case l.perAddress():
			line.Scope, line.LegendOnly = "each address", true
		case servers < len(r.Target.Servers):
			line.Scope, line.LegendOnly = "server "+l.Target, true
		case len(r.Target.Servers) > 1:
			line.Name, line.Value = l.Key+", sum of the servers", sum
		}
		if exempt := r.Target.Protected && l.Listener == "" && !l.perAddress() && verdict == nil; l.rate() == rates && !exempt {
			lines = addLimits(lines, line)
		}
	}
	if verdict != nil && verdict.Name == MaxPerIP && !rates {
		lines = append(lines, report.Limit{Name: "total at which an address was full", Value: float64(r.Verdict.Connections)})
	}
	return lines
}

// addLimits appends those of more that are not in all yet.
func addLimits(all []report.Limit, more ...report.Limit) []report.Limit {
	for _, l := range more {
		if !slices.Contains(all, l) {
			all = append(all, l)
		}
	}
	return all
}

// limiting says that the limits without a scope apply to a series.
func limiting(series string, limits []report.Limit) []report.Limit {
	for i := range limits {
		if limits[i].Scope == "" {
			limits[i].Series = series
		}
	}
	return limits
}

// markers are the phases in which clients do something.
func (r *Result) markers() (all []report.Step) {
	for _, p := range r.Phases {
		name := p.Name
		switch {
		case name == settling || name == closing || name == connecting && p.Want == 0:
			continue
		case name == connecting:
			name = "step to " + number(p.Want)
		case p.Want > 0:
			name += " (" + number(p.Want) + " connections)"
		}
		all = append(all, report.Step{Number: len(all) + 1, Name: name, At: p.At})
	}
	return all
}

// connected is the connections at each sample and at the start of each phase. The run must have samples.
func (r *Result) connected() (points []report.Point) {
	for _, s := range r.Samples {
		points = append(points, report.Point{At: s.At, Value: float64(s.Connections)})
	}
	for _, p := range r.Phases {
		if p.Name != closing {
			points = append(points, report.Point{At: p.At, Value: float64(p.Connections)})
		}
	}
	slices.SortStableFunc(points, func(a, b report.Point) int { return cmp.Compare(a.At, b.At) })
	if end := float64(r.Verdict.Connections); !slices.ContainsFunc(points, func(p report.Point) bool { return p.Value >= end }) {
		points = append(points, report.Point{At: points[len(points)-1].At + sampleEvery, Value: end}) // it ended between two samples
	}
	return points
}

func (r *Result) connectionsChart() report.Timeline {
	t := report.Timeline{
		Name: "Connections over time", Limits: limiting("connected", r.drawnLimits(false)), Steps: r.markers(),
		Series: []report.Series{{Name: "connected", Source: "clients", Role: report.RoleClients, Points: r.connected()}},
	}
	if n := r.Verdict.Others; n > 0 {
		t.Note = fmt.Sprintf("Other clients hold %s slots of the limit. They are not in the line.", number(n))
	}
	return t
}

const rateNote = "Estimated from samples, as the average over the broker's quota windows. Kafka limits that average, so it admits a burst at first."

// rate is the ramp's creation rate, as Kafka's rule measures it. The run must have samples.
func (r *Result) rate() (points []report.Point) {
	end := time.Duration(math.MaxInt64)
	for _, p := range slices.Backward(r.Phases) {
		if p.Name == connecting {
			break
		}
		end = p.At
	}
	rule, before := &sampledRate{w: defaultWindows()}, 0.0
	if w := r.Windows; w != nil && w.Samples > 0 && w.Size > 0 {
		rule.w = *w
	}
	for _, p := range r.connected() {
		if p.At <= end {
			measured, _ := rule.record(p.At, max(p.Value-before, 0))
			points, before = append(points, report.Point{At: p.At, Value: measured}), p.Value
		}
	}
	return points
}

// rateCharts has a chart if a creation rate is set that may have ended the run.
func (r *Result) rateCharts() []report.Timeline {
	limits := r.drawnLimits(true)
	if len(limits) == 0 {
		return nil
	}
	points := r.rate()
	return []report.Timeline{{
		Name: "Connection creation rate", Unit: "per second", Limits: limiting("new connections", limits), Note: rateNote,
		Series: []report.Series{{Name: "new connections", Source: "clients", Role: report.RoleClients, Points: points}},
		Steps:  slices.DeleteFunc(r.markers(), func(s report.Step) bool { return len(points) == 0 || s.At >= points[len(points)-1].At }),
	}}
}

// cpuCharts has a chart if the CPU usage of the clients or of the broker was sampled.
func (r *Result) cpuCharts() []report.Timeline {
	const percent = 100
	clients := report.Series{Name: "clients", Role: report.RoleClients}
	broker := report.Series{Name: "broker", Role: report.RoleBroker}
	for _, s := range r.Samples {
		if !r.Load.Remote {
			clients.Points = append(clients.Points, report.Point{At: s.At, Value: percent * s.ClientCores})
		}
		if s.Resident > 0 {
			broker.Points = append(broker.Points, report.Point{At: s.At, Value: percent * s.TargetCores})
		}
	}
	if len(clients.Points)+len(broker.Points) == 0 {
		return nil
	}
	return []report.Timeline{{Name: "CPU usage", Unit: "% of one core", Series: []report.Series{clients, broker}, Steps: r.markers()}}
}

// resident is the broker's resident memory in MiB, at each sample that has it.
func (r *Result) resident() (points []report.Point) {
	for _, s := range r.Samples {
		if s.Resident > 0 {
			points = append(points, report.Point{At: s.At, Value: float64(s.Resident) / (1 << 20)})
		}
	}
	return points
}

const residentChart = "Resident memory of the broker"

// memoryCharts has a chart if the broker's memory was sampled.
func (r *Result) memoryCharts() []report.Timeline {
	points := r.resident()
	if len(points) == 0 {
		return nil
	}
	broker := report.Series{Name: "broker", Role: report.RoleBroker, Points: points}
	return []report.Timeline{{Name: residentChart, Unit: "MiB", Series: []report.Series{broker}, Steps: r.markers()}}
}

// comparedMemory has a section with a line for each run, if the memory of any was sampled.
func comparedMemory(runs []Named) []report.Section {
	if !slices.ContainsFunc(runs, func(r Named) bool { return len(r.Result.resident()) > 0 }) {
		return nil
	}
	t := report.Timeline{Name: residentChart, Unit: "MiB"}
	for _, r := range runs {
		t.Series = append(t.Series, report.Series{Name: r.Name, Points: r.Result.resident()})
	}
	return []report.Section{{Name: "Memory", Chart: &t}}
}
