package webui

import (
	"html/template"
	"slices"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

func drawCharts(sample *Sample, history []moment) map[chartKey]template.HTML {
	charts := map[chartKey]template.HTML{}
	for _, b := range sample.Brokers {
		rows := b.rows()
		for i := range rows {
			key := chartKey{b.Name, rows[i].Name}
			chart, err := timeline(history, key, rows[i].Limit).Chart()
			if err != nil {
				chart = errorHTML(err)
			}
			charts[key] = chart
		}
	}
	return charts
}

// timeline is the history of one listener. A moment without a value is a gap.
func timeline(history []moment, key chartKey, limit Limit) report.Timeline {
	t := report.Timeline{Name: key.listener, Unit: "connections"}
	add := func(name string, always bool, count func(*Listener) Count) {
		s, shown, lower := report.Series{Name: name, Points: make([]report.Point, len(history))}, false, false
		for i, m := range history {
			l := m.listeners[key]
			c := count(&l)
			s.Points[i] = report.Point{At: m.at.Sub(history[0].at), Value: float64(c.N)}
			shown, lower = shown || c.Known && (always || c.N > 0), lower || c.Lower
		}
		if lower {
			s.Name += " (lower bound)"
		}
		if shown {
			t.Series = append(t.Series, s)
		}
	}
	add("broker", true, func(l *Listener) Count { return l.Broker })
	add("kernel", true, func(l *Listener) Count { return l.Kernel })
	add("waiting", false, func(l *Listener) Count { return l.Waiting })
	add("refused/min", false, func(l *Listener) Count { return l.Refused })
	changed := slices.ContainsFunc(history, func(m moment) bool { l := m.listeners[key].Limit; return l.Name != "" && l != limit })
	if changed { // one straight line would put past counts against today's limit
		add("limit", true, func(l *Listener) Count { return l.Limit.count() })
	} else if limit.set() {
		t.Limits = []report.Limit{{Name: limit.Name, Value: float64(limit.Value)}}
	}
	return t
}

func (l Limit) count() Count {
	if !l.set() {
		return Count{}
	}
	return Exactly(l.Value)
}
