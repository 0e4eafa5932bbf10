package connbench

import (
	"cmp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

func comparisonPage(runs []Named) *report.Page {
	c := NewComparison(runs)
	overview := report.Section{Name: "Comparison", Headlines: headlines(runs)}
	verdict := &report.Verdict{Text: "How each run ended"}
	parameters := report.Table{Name: "TLS parameters", Columns: []string{"run", "negotiated"}}
	var names, titles []string
	for _, r := range runs {
		names, titles = append(names, r.Name), append(titles, productTitle(r.Name))
		verdict.Details = append(verdict.Details, r.Name+": "+r.Result.Verdict.Text)
		if verdict.State != report.Failed {
			verdict.State = cmp.Or(r.Result.Verdict.state(), verdict.State)
		}
		if text := r.Result.TLSText(); text != "" {
			parameters.Rows = append(parameters.Rows, []string{r.Name, text})
		}
	}
	if len(parameters.Rows) > 0 {
		overview.Tables = append(overview.Tables, parameters)
	}
	if len(c.Differences) > 0 {
		t := report.Table{Name: "settings that differ", Columns: append([]string{"setting"}, names...)}
		for _, d := range c.Differences {
			t.Rows = append(t.Rows, append([]string{d.Setting}, d.Values...))
		}
		overview.Tables = append(overview.Tables, t)
	}
	connections := overTime(runs, false, (*Result).connected)
	connections.Name, connections.Note = "Connections over time", "Each run begins with its warm-up. Its result below marks its phases."
	if slices.ContainsFunc(runs, func(r Named) bool { return len(r.Result.Samples) > 0 }) {
		overview.Chart = &connections
	}
	if rates := overTime(runs, true, (*Result).rate); len(rates.Limits) > 0 {
		rates.Name, rates.Unit, rates.Note = "Connection creation rate", "per second", rateNote
		overview.Timelines = []report.Timeline{rates}
	}
	sideBySide := overlaid(runs, c, connections.Limits)
	p := &report.Page{Title: "Connections: " + strings.Join(titles, " vs. "), Verdict: verdict, Sections: []report.Section{overview, sideBySide}}
	p.Sections = append(p.Sections, comparedMemory(runs)...)
	for _, r := range runs {
		sections := r.Result.sections()
		sections[0].Text = r.Result.lead()
		for i := range sections {
			sections[i].Name, sections[i].Collapsed = r.Name+": "+strings.ToLower(sections[i].Name), true
		}
		p.Sections = append(p.Sections, sections...)
	}
	return p
}

// headlines are the connections that each run reached, and the key figures of the largest step that all runs made.
func headlines(runs []Named) []report.Headline {
	const separator = " → "
	var reached, names []string
	for _, r := range runs {
		reached, names = append(reached, number(r.Result.Verdict.Connections)), append(names, r.Name)
	}
	all := []report.Headline{{Name: "connections reached", Value: strings.Join(reached, separator)}}
	if len(runs) > 1 {
		all[0].Note = strings.Join(names, separator)
	}
	figures := NewComparison(runs).Figures
	for _, name := range []string{"rate", "response.p50", "response.p99", "broker.cpu", "broker.rss"} {
		for _, f := range slices.Backward(figures) {
			if f.Name != name || f.known() < len(runs) || !allCompleted(runs, f.Step) {
				continue
			}
			row, note := f.row(), "step to "+number(f.Step)
			if len(runs) > 1 {
				note = "ratio " + strings.Join(row[2+len(runs):], ", ") + "; " + note
			}
			all = append(all, report.Headline{Name: f.figure.label, Value: strings.Join(row[2:2+len(runs)], separator), Note: note})
			break
		}
	}
	return all
}

// allCompleted reports whether every run completed its step to want connections. The figures of a step that failed measure the failure.
func allCompleted(runs []Named, want int) bool {
	completed := func(s Step) bool { return s.Want == want && s.complete() }
	return !slices.ContainsFunc(runs, func(r Named) bool { return !slices.ContainsFunc(r.Result.Steps, completed) })
}

// overTime has a line for each run, and their limits on rates or on numbers.
func overTime(runs []Named, rates bool, points func(*Result) []report.Point) (t report.Timeline) {
	for i, r := range runs {
		t.Series = append(t.Series, report.Series{Name: r.Name})
		if len(r.Result.Samples) > 0 {
			t.Series[i].Points = points(r.Result)
		}
	}
	t.Limits = sharedLimits(runs, rates)
	return t
}

// overlaid returns the plots with a line for each run, and the table of all figures. limits are those on the number of connections.
func overlaid(runs []Named, c *Comparison, limits []report.Limit) report.Section {
	s := report.Section{Name: "Side by side", Collapsed: true, Text: []string{"Each point is a step of the ramp, above its requested connection count."}}
	plotted := []string{"connected", "rate", "response.p50", "response.p99", "handshake.p99", "sasl.p99", "broker.cpu", "broker.rss", "bytes.idle"}
	all := figures()
	for _, name := range plotted {
		f := all[slices.IndexFunc(all, func(f *figure) bool { return f.name == name })]
		if p := overlay(runs, f); len(slices.DeleteFunc(slices.Clone(p.Lines), empty)) > 1 {
			if name == "connected" {
				p.Limits = limits
			}
			s.Plots = append(s.Plots, p)
		}
	}
	rows := c.Rows()
	rows[0][0], rows[0][1] = "connections", "figure"
	s.Tables = []report.Table{{Name: "all figures", Columns: rows[0], Rows: rows[1:]}}
	return s
}

// sharedLimits joins the limits that each run draws. One that not all runs have, drawn or not, names its runs.
func sharedLimits(runs []Named, rates bool) (all []report.Limit) {
	limits := make([][]report.Limit, len(runs))
	for k, r := range runs {
		drawn := r.Result.drawnLimits(rates)
		all, limits[k] = addLimits(all, drawn...), append(r.Result.limitLines(nil, rates), drawn...)
	}
	for i := range all {
		var having []string
		for k := range runs {
			if slices.Contains(limits[k], all[i]) {
				having = append(having, runs[k].Name)
			}
		}
		if len(having) < len(runs) {
			all[i].Name = strings.Join(having, ", ") + ": " + all[i].Name
		}
		if len(having) == 1 && all[i].Scope == "" {
			all[i].Series = having[0]
		}
	}
	return all
}

// overlay is one figure of each run over the steps.
func overlay(runs []Named, f *figure) report.Plot {
	p, divisor := report.Plot{Name: f.label, JoinGaps: true}, 1.0 // the runs may have different steps
	switch {
	case f.unit == "microseconds":
		p.Unit, divisor = "ms", 1e3
	case f.name == "broker.rss":
		p.Unit, divisor = "MiB", 1<<20
	}
	steps := wants(runs)
	for _, want := range steps {
		p.Labels = append(p.Labels, number(want))
	}
	for _, r := range runs {
		l := report.Line{Name: r.Name, Values: make([]*float64, len(steps))}
		for i, want := range steps {
			if v := f.at(r.Result, want); v != nil {
				l.Values[i] = new(*v / divisor)
			}
		}
		p.Lines = append(p.Lines, l) // also an empty one, so that each run keeps its colour
	}
	return p
}
