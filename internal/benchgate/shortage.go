package benchgate

import (
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

// This file says which figures a shortage of CPU time can have made worse. Such a figure still bounds the true value,
// so a check that it passes stays passed, and a check that it fails is not measured. If the shortage can have changed
// the verdict too, [Gate.checkEnd] keeps the run from passing.

// isTimed reports whether a metric or figure is a latency or a rate that the clients measure.
func isTimed(name string) bool {
	isPercentile := slices.ContainsFunc([]string{".p50", ".p90", ".p99", ".max"}, func(suffix string) bool {
		return strings.HasSuffix(name, suffix)
	})
	return isPercentile || name == "rate" || name == "list" || name == "request.missed"
}

// higherIsBetter reports whether a shortage lowers a metric or figure. It raises the others.
func higherIsBetter(name string) bool {
	return name == "rate" || name == "connected" || name == "broker.connections" || name == "attempts"
}

// allSteps selects every step in [stepShortage].
const allSteps = 0

// stepShortage returns the shortage in the step of r that was to reach want connections, or the first one in any step
// for [allSteps]. It returns "" if there was none.
func stepShortage(r *connbench.Result, want int) string {
	for i := range r.Steps {
		if s := &r.Steps[i]; s.CPUShortage != "" && (want == allSteps || s.Want == want) {
			return s.CPUShortage
		}
	}
	return ""
}

// shortageBehind returns the shortage that can have made a metric or figure worse in a step of r, or "". No shortage
// affects CPU time, memory, or a count that a limit explains.
func shortageBehind(r *connbench.Result, name string, want int) string {
	switch name {
	case "connected", "broker.connections", "attempts", "waiting", "unconnected":
		return r.Verdict.CPUShortage
	case "request.stalled":
		return stepShortage(r, want)
	case "overflows", "kernel.overflows":
		if r.Verdict.Kind == connbench.EndLimit { // clients queue at a limit
			return ""
		}
		return stepShortage(r, want)
	}
	if isTimed(name) {
		return stepShortage(r, want)
	}
	return ""
}

// allowForShortage widens an observation of m to the values that m could have had with enough CPU time.
func allowForShortage(r *connbench.Result, m *condition.Metric, o condition.Observation) condition.Observation {
	shortage := shortageBehind(r, m.Name, allSteps)
	if !o.Measured || shortage == "" || isWaitAtLimit(r, m, o) || isPacedByRate(r, m.Name) {
		return o
	}
	o.Note = shortage
	switch {
	case m.Name == "connected":
		o.High = max(o.High, float64(slices.Max(r.Load.Steps)))
	case higherIsBetter(m.Name):
		o.High = math.Inf(1)
	default:
		o.Low = 0
	}
	return o
}

// isPacedByRate reports whether a creation rate explains a metric or figure. Such a rate delays connections, but not
// the requests of connected clients.
func isPacedByRate(r *connbench.Result, name string) bool {
	l := r.Verdict.Limit
	reachedRate := l != nil && l.Name == connbench.CreationRate
	isAboutRequests := strings.HasPrefix(name, "request.") || name == "list"
	return reachedRate && !isAboutRequests
}

// isWaitAtLimit reports whether a percentile is the wait of clients that a limit never admitted.
func isWaitAtLimit(r *connbench.Result, m *condition.Metric, o condition.Observation) bool {
	includesWaitingClients := m.Latency != "" && m.Latency != "request"
	limitExplainsEnd := r.Verdict.Kind == connbench.EndLimit
	return includesWaitingClients && limitExplainsEnd && math.IsInf(o.High, 1)
}
