package webui

import (
	"html/template"
	"slices"

	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func drawCharts(sample *observe.Sample, history []moment) map[chartKey]template.HTML {
	charts := map[chartKey]template.HTML{}
	for _, b := range sample.Brokers {
		rows := b.Rows()
		for i := range rows {
			key := chartKey{b.Name, rows[i].Name}
			chart, err := timeline(history, key).Chart()
			if err != nil {
				chart = errorHTML(err)
			}
			charts[key] = chart
		}
	}
	return charts
}

// timeline is the history of one listener. A moment without a value is a gap.
func timeline(history []moment, key chartKey) report.Timeline {
	t := report.Timeline{Name: key.listener, Limits: slices.Concat(
		limitLines(history, func(m moment) observe.Limit { return m.listeners[key].Limit }),
		limitLines(history, func(m moment) observe.Limit { return m.tlsLimits[key] }),
	)}
	add := func(name string, secondary bool, count func(*observe.Listener) observe.Count) {
		s := report.Series{Name: name, Secondary: secondary, Points: make([]report.Point, len(history))}
		known := false
		for i, m := range history {
			l := m.listeners[key]
			c := count(&l)
			s.Points[i], known = report.Point{At: m.at.Sub(history[0].at), Value: float64(c.N), Unknown: !c.Known}, known || c.Known
			if c.Lower {
				s.Source = "lower bound"
			}
		}
		if known {
			t.Series = append(t.Series, s)
		}
	}
	add("broker", false, func(l *observe.Listener) observe.Count { return l.Broker })
	add("kernel", false, func(l *observe.Listener) observe.Count { return l.Kernel })
	add("waiting", true, func(l *observe.Listener) observe.Count { return l.Waiting })
	add("refused/min", true, func(l *observe.Listener) observe.Count { return l.Refused })
	return t
}

// limitLines returns a line for each period in which the limit had one value.
func limitLines(history []moment, of func(moment) observe.Limit) (lines []report.Limit) {
	var before observe.Limit
	for _, m := range history {
		limit, at := of(m), m.at.Sub(history[0].at)
		if limit == before || limit.Name == "" { // a gap is not a change
			continue
		}
		if before.Set() {
			lines[len(lines)-1].Until = at
		}
		if before = limit; limit.Set() {
			lines = append(lines, report.Limit{Name: limit.Name, Value: float64(limit.Value), From: at})
		}
	}
	return lines
}
