package scenariofile

import (
	"context"
	"sync"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/peaks"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// openMarks has the most connections that each broker has had open since they were last taken. Safe for concurrent use.
type openMarks struct {
	mu      sync.Mutex
	brokers map[string]peaks.Open
}

func (m *openMarks) add(name string, listeners []observe.Listener) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.brokers == nil {
		m.brokers = map[string]peaks.Open{}
	}
	if m.brokers[name] == nil {
		m.brokers[name] = peaks.Open{}
	}
	m.brokers[name].Add(listeners)
}

// take returns the marks of a broker, and begins new ones. The broker must have been sampled since the last call.
func (m *openMarks) take(name string) peaks.Open {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer delete(m.brokers, name)
	return m.brokers[name]
}

// measurePeaks adds what the step has shown of each broker's limits to the result, and returns it.
func (r *run) measurePeaks(ctx context.Context) (ofStep []*peaks.Peak) {
	step := r.step.planned
	r.timeline.sampleBrokers(ctx)
	for _, name := range r.lab.ClientBrokers() {
		b := peaks.Broker{
			Name: name, Listeners: r.plan.File.NodeNamed(name).Listeners, Configs: r.timeline.Configs(name),
			Open: r.timeline.open.take(name), Arrivals: r.timeline.arrivals.of(name),
		}
		if accepted, err := r.brokers.accepted(ctx, name); err == nil { // otherwise its addresses are not measured
			b.AddSockets(accepted)
		}
		ofStep = append(ofStep, b.Peaks(r.marks.starts[step.Number-1])...)
	}
	for _, p := range ofStep {
		p.Step, p.Action = step.Number, string(step.Action)
	}
	r.Result.Limits = r.Result.Limits.With(ofStep...)
	return ofStep
}

// attachPeaks says whose the addresses are, and adds the table of limits to the report.
func (r *run) attachPeaks() {
	for _, p := range r.Result.Limits {
		p.Node, p.Groups = r.plan.OwnersOf(p.Addr())
	}
	if rows := r.Result.Limits.Rows(); len(rows) > 1 {
		report.Attach(report.Table{
			Name: "How near the clients came to each limit", Columns: rows[0], Rows: rows[1:], Note: r.Result.Limits.Note(),
		})
	}
}
