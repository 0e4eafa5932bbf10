package scenariofile

import (
	"fmt"
	"strconv"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// table is the step as a report entry.
func (s *StepResult) table() report.Table {
	t := report.Table{
		Name:    fmt.Sprintf("Step %d: %s (%s, %.1f s)", s.Number, s.Name, s.Outcome, s.Seconds),
		Columns: []string{"line", "condition", "expected", "observed", "result", "source"},
	}
	for i := range s.Checks {
		c, state := &s.Checks[i], report.Failed
		if c.Outcome == Passed {
			state = report.Passed
		}
		t.Rows = append(t.Rows, []string{strconv.Itoa(c.Line), c.Kind + " " + c.Metric, c.Expected, c.Observed, string(c.Outcome), c.Note})
		t.States = append(t.States, state)
	}
	if len(t.Rows) == 0 {
		t.Rows = append(t.Rows, []string{strconv.Itoa(s.Line), "no conditions", "", "", string(s.Outcome), ""})
	}
	return t
}

// attachStep adds a step's conditions and latencies to the report.
func (r *run) attachStep(s *StepResult) {
	report.Attach(s.table())
	for i := range r.lab.Scenario.Clients {
		group := r.lab.Scenario.Clients[i].Name
		for _, name := range []string{"admission", "request"} {
			h := fleet.NewHistogram()
			for _, d := range r.tallies.sum(group).Finished[latencies()[name]] {
				_ = h.RecordValue(min(d.Microseconds(), h.HighestTrackableValue())) // it is in range
			}
			if h.TotalCount() > 0 {
				report.Attach(report.NewLatency(fmt.Sprintf("step %d, %s: %s (finished)", s.Number, group, name), h))
			}
		}
	}
}

// sample adds the clients' gauges to the report's timeline.
func (r *run) sample(t *fleet.Tally) {
	const every = 200 * time.Millisecond
	at := time.Since(r.began)
	if n := len(r.connected.Points); n > 0 && at-r.connected.Points[n-1].At < every {
		return
	}
	r.connected.Points = append(r.connected.Points, report.Point{At: at, Value: float64(t.Connected)})
	r.waiting.Points = append(r.waiting.Points, report.Point{At: at, Value: float64(t.Waiting)})
}

func (r *run) attachTimeline() {
	if len(r.connected.Points) > 1 && len(r.lab.Scenario.Clients) > 0 {
		r.connected.Name, r.connected.Source, r.waiting.Name, r.waiting.Source = "connected", "clients", "waiting", "clients"
		report.Attach(report.Timeline{Name: "Clients over time", Series: []report.Series{r.connected, r.waiting}})
	}
}

func (r *run) attachLinks() {
	t := report.Table{Name: "Packets on links", Columns: []string{"subnet", "delivered", "configured loss", "idle timeout", "overload", "late"}}
	for i := range r.Result.Links {
		l := &r.Result.Links[i]
		row := []string{l.Subnet}
		for _, n := range []uint64{l.In.Delivered + l.Out.Delivered, l.In.Lost + l.Out.Lost, l.In.Idle + l.Out.Idle, l.Overloaded(), l.In.Late + l.Out.Late} {
			row = append(row, strconv.FormatUint(n, 10))
		}
		t.Rows = append(t.Rows, row)
	}
	if len(t.Rows) > 0 {
		report.Attach(t)
	}
}
