package scenariofile

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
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
	return lines
}

// latencies are the fleet's names of the metrics.
func latencies() map[string]fleet.Latency {
	return map[string]fleet.Latency{
		"connect": fleet.ConnectLatency, "handshake": fleet.TLSLatency, "admission": fleet.AdmissionLatency, "request": fleet.RequestLatency,
	}
}

// observeClients reads a client metric. A doubt says why the value cannot make a condition pass.
func observeClients(t *fleet.Tally, m *condition.Metric, until bool) (o condition.Observation, doubt string) {
	const source = "clients"
	if !t.Started {
		doubt = "no step has connected these clients yet"
	}
	switch counter := fleet.Counter(m.Name); {
	case m.Latency != "":
		return percentile(t, m), doubt
	case m.Name == "connected":
		return condition.Exactly(float64(t.Connected), source), doubt
	case m.Name == "waiting" && until && t.NotDue > 0: // between two arrivals nobody is waiting
		return condition.Between(float64(t.Waiting), float64(t.Waiting+t.NotDue), fmt.Sprintf("%d clients are not due yet", t.NotDue)), doubt
	case m.Name == "waiting":
		return condition.Exactly(float64(t.Waiting), source), doubt
	case t.Requests && t.Counts[fleet.CountResponses] == 0 &&
		slices.Contains([]fleet.Counter{fleet.CountErrors, fleet.CountDenied, fleet.CountThrottled}, counter):
		doubt = "the clients got no response in this step"
	}
	return condition.Exactly(float64(t.Counts[fleet.Counter(m.Name)]), source), doubt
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
