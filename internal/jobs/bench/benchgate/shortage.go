package benchgate

import (
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/step/condition"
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

// higherIsBetter reports whether a figure of a baseline is better when it is higher.
func higherIsBetter(name string) bool { return name == "rate" || name == connectedFigure }

// countsClients reports whether a metric or figure counts the clients with some outcome.
func countsClients(name string) bool {
	return name == "unconnected" || slices.Contains([]condition.Family{
		condition.Connected, condition.BrokerConnections, condition.Attempts, condition.Waiting, condition.Refused,
	}, condition.Family(name))
}

// allSteps selects every step in [findStep].
const allSteps = 0

// findStep returns the first step that matches, or nil. Unless want is [allSteps], it considers only the step that was
// to reach want connections.
func findStep(r *connbench.Result, want int, matches func(*connbench.Step) bool) *connbench.Step {
	for i := range r.Steps {
		if s := &r.Steps[i]; (want == allSteps || s.Want == want) && matches(s) {
			return s
		}
	}
	return nil
}

// shortageBehind returns the shortage that can have distorted a metric or figure in a step of r, or "".
func shortageBehind(r *connbench.Result, name string, want int) string {
	atLimit := r.Verdict.Kind == connbench.EndLimit
	isOverflow := name == "overflows" || name == string(condition.KernelOverflows)
	isCPUTime := name == "broker.cpu" || name == "client.cpu"
	switch {
	case isTimed(name), name == "request.stalled", isOverflow && !atLimit:
		if s := findStep(r, want, func(s *connbench.Step) bool { return s.CPUShortage != "" }); s != nil {
			return s.CPUShortage
		}
	case atLimit: // the limit explains the counts
	case countsClients(name):
		return r.Verdict.CPUShortage
	case isCPUTime && findStep(r, want, func(s *connbench.Step) bool { return s.Failed > 0 }) != nil:
		return r.Verdict.CPUShortage // the handshakes that timed out are charged to the few that completed
	}
	return ""
}

// allowForShortage widens an observation of m to the values that m could have had with enough CPU time.
func allowForShortage(r *connbench.Result, m *condition.Metric, o condition.Observation) condition.Observation {
	shortage := shortageBehind(r, m.Name, allSteps)
	limitExplainsIt := isWaitAtLimit(r, m, o) || isPacedByRate(r, m.Name, allSteps)
	if !o.Measured || shortage == "" || limitExplainsIt {
		return o
	}
	if countsClients(m.Name) { // a faster run could have connected more clients, or reached a rate that refuses some
		return condition.Unavailable(shortage)
	}
	o.Note += "; " + shortage
	if higherIsBetter(m.Name) {
		o.High = math.Inf(1)
	} else {
		o.Low = 0
	}
	return o
}

// isPacedByRate reports whether a creation rate explains a metric or figure in a step. Such a rate delays clients only
// until their admission.
func isPacedByRate(r *connbench.Result, name string, want int) bool {
	subject, _, _ := strings.Cut(name, ".")
	isAfterAdmission := subject == "sasl" || subject == string(condition.Request) || subject == "list"
	wasPaced := findStep(r, want, func(s *connbench.Step) bool { return s.PacedByRate }) != nil
	return wasPaced && isTimed(name) && !isAfterAdmission
}

// isWaitAtLimit reports whether a percentile is the wait of clients that a limit never admitted.
func isWaitAtLimit(r *connbench.Result, m *condition.Metric, o condition.Observation) bool {
	includesWaitingClients := m.IsLatency() && !m.Is(condition.Request)
	limitExplainsEnd := r.Verdict.Kind == connbench.EndLimit
	return includesWaitingClients && limitExplainsEnd && math.IsInf(o.High, 1)
}
