package connbench

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Named is a run and what to call it beside others.
type Named struct {
	Name   string
	Result *Result
}

// Comparison is the figures of several runs side by side.
type Comparison struct {
	Runs        []ComparedRun    `json:"runs"`
	Differences []Difference     `json:"differences"`
	Figures     []ComparedFigure `json:"figures"`
}

// ComparedRun is one run of a [Comparison].
type ComparedRun struct {
	Name    string   `json:"name"`
	Verdict Verdict  `json:"verdict"`
	TLS     *TLSInfo `json:"tls,omitempty"`
}

// ComparedFigure is one figure of one step in each run.
type ComparedFigure struct {
	Name string `json:"name"`           // one of [FigureNames]
	Step int    `json:"step,omitempty"` // the connections that the step asked for; 0: all steps together
	Unit string `json:"unit"`           // count, perSecond, microseconds or bytes
	// Values and Ratios have an element for each run, nil where it is not known. A ratio is a run's value divided by the first run's.
	Values []*float64 `json:"values"`
	Ratios []*float64 `json:"ratios"`

	figure *figure
}

// figure is one number of a step, or of all steps together. Its value is NaN where it is not known.
type figure struct {
	name, label, unit string
	print             func(float64) string
	ofStep            func(*Step) float64
	ofRun             func(*Result) float64
}

// figures are the fields of the steps' table, with p50 and p99 apart, and the admission latency.
func figures() []*figure {
	var all []*figure
	fields := stepFields()
	for i := range fields {
		f := &fields[i]
		one := figure{name: f.id, label: f.name, print: f.print, ofStep: f.value}
		one.unit = map[string]string{"": "count", "µs": "microseconds", "B": "bytes"}[f.unit]
		switch {
		case f.id == "rate":
			one.unit = "perSecond"
		case f.id == "unconnected": // the table of one run leaves out a zero
			one.ofStep = func(s *Step) float64 { return float64(s.Failed) }
		case f.p99 != nil:
			p50, what := one, strings.TrimSuffix(f.name, " p50 / p99")
			p50.name, p50.label = f.id+".p50", what+" p50"
			one.name, one.label, one.ofStep = f.id+".p99", what+" p99", f.p99
			all = append(all, &p50)
		}
		all = append(all, &one)
	}
	return append(all,
		admissionFigure("p50", func(p *Percentiles) Interval { return p.P50 }),
		admissionFigure("p99", func(p *Percentiles) Interval { return p.P99 }))
}

// admissionFigure is known only where all clients were admitted: a ratio of lower bounds means nothing.
func admissionFigure(percentile string, pick func(*Percentiles) Interval) *figure {
	return &figure{
		name: "admission." + percentile, label: "admission " + percentile, unit: "microseconds",
		print: func(v float64) string { return report.Micros(int64(v)) },
		ofRun: func(r *Result) float64 {
			if r.Totals == nil || r.Totals.Admission == nil || r.Totals.Admission.Unfinished > 0 {
				return math.NaN()
			}
			return math.Round(pick(r.Totals.Admission).AtLeast * 1e6)
		},
	}
}

// FigureNames are the names that a [ComparedFigure] can have.
func FigureNames() []string {
	var names []string
	for _, f := range figures() {
		names = append(names, f.name)
	}
	return names
}

// FigureUnit is the [ComparedFigure.Unit] of one of [FigureNames], and "" for another name.
func FigureUnit(name string) string {
	for _, f := range figures() {
		if f.name == name {
			return f.unit
		}
	}
	return ""
}

// at is the figure in the step that asked for want connections, or for want 0 in the whole run; nil where it is not known.
func (f *figure) at(r *Result, want int) *float64 {
	v := math.NaN()
	if i := slices.IndexFunc(r.Steps, func(s Step) bool { return s.Want == want }); i >= 0 && f.ofStep != nil {
		v = f.ofStep(&r.Steps[i])
	} else if want == 0 && f.ofRun != nil {
		v = f.ofRun(r)
	}
	if math.IsNaN(v) {
		return nil
	}
	return &v
}

// NewComparison has each figure that at least one of runs has, step by step.
func NewComparison(runs []Named) *Comparison {
	c := &Comparison{Differences: differences(runs), Figures: []ComparedFigure{}}
	for _, r := range runs {
		c.Runs = append(c.Runs, ComparedRun{Name: r.Name, Verdict: r.Result.Verdict, TLS: r.Result.TLS})
	}
	all := figures()
	for _, want := range append(wants(runs), 0) {
		for _, f := range all {
			if compared := compareFigure(runs, want, f); compared.known() > 0 {
				c.Figures = append(c.Figures, compared)
			}
		}
	}
	return c
}

// wants are the sizes of the steps that any of runs made, ascending.
func wants(runs []Named) []int {
	all := map[int]bool{}
	for _, r := range runs {
		for i := range r.Result.Steps {
			all[r.Result.Steps[i].Want] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}

func compareFigure(runs []Named, want int, f *figure) ComparedFigure {
	c := ComparedFigure{Name: f.name, Step: want, Unit: f.unit, Ratios: make([]*float64, len(runs)), figure: f}
	for i, r := range runs {
		c.Values = append(c.Values, f.at(r.Result, want))
		if first, v := c.Values[0], c.Values[i]; first != nil && v != nil && *first > 0 {
			c.Ratios[i] = new(*v / *first)
		}
	}
	return c
}

// known counts the runs that have the figure.
func (f *ComparedFigure) known() int {
	n := 0
	for _, v := range f.Values {
		if v != nil {
			n++
		}
	}
	return n
}

// shared reports whether the figure is worth a row: two runs have it, and it is not a count of failures where there were none.
func (f *ComparedFigure) shared() bool {
	return f.known() > 1 && (f.Name != "unconnected" || slices.ContainsFunc(f.Values, func(v *float64) bool { return v != nil && *v > 0 }))
}

// Text is the value of a run with its unit, for people. f must come from [NewComparison].
func (f *ComparedFigure) Text(run int) string {
	if f.Values[run] == nil {
		return unknown
	}
	return f.figure.print(*f.Values[run])
}

// RatioText is the ratio of a run to the first, for people.
func (f *ComparedFigure) RatioText(run int) string {
	switch q := f.Ratios[run]; {
	case q == nil:
		return unknown
	case *q > 0 && *q < 0.1:
		return fmt.Sprintf("%.2g", *q)
	default:
		return fmt.Sprintf("%.2f", *q)
	}
}

func (f *ComparedFigure) row() []string {
	row := []string{"all steps", f.figure.label}
	if f.Step > 0 {
		row[0] = number(f.Step)
	}
	for run := range f.Values {
		row = append(row, f.Text(run))
	}
	for run := 1; run < len(f.Values); run++ {
		row = append(row, f.RatioText(run))
	}
	return row
}

func (c *Comparison) heading() []string {
	heading := []string{"CONNECTIONS", "FIGURE"}
	for i := range c.Runs {
		heading = append(heading, c.Runs[i].Name)
	}
	for i := 1; i < len(c.Runs); i++ {
		heading = append(heading, c.Runs[i].Name+"/"+c.Runs[0].Name)
	}
	return heading
}

// Rows is the figures that at least two runs have, as text; the first row is the heading. The last columns are ratios to the first run.
func (c *Comparison) Rows() [][]string {
	rows := [][]string{c.heading()}
	for i := range c.Figures {
		if f := &c.Figures[i]; f.shared() {
			rows = append(rows, f.row())
		}
	}
	return rows
}

// Compare is [Comparison.Rows] of the steps alone, in the form that programs read: the row "p50 / p99" of a latency has both values
// and the ratios of p50. The row of p99 follows it.
func Compare(runs []Named) [][]string {
	c := NewComparison(runs)
	rows := [][]string{c.heading()}
	for i := range c.Figures {
		switch f := &c.Figures[i]; {
		case !f.shared() || f.Step == 0:
		case f.Name == "unconnected":
			row := f.row()
			row[1] = "failed" // its released name in JSON
			rows = append(rows, row)
		case strings.HasSuffix(f.Name, ".p99"):
			p50, p99 := rows[len(rows)-1], f.row()
			p50[1] += " / p99"
			for k := 2; k < 2+len(runs); k++ {
				if p50[k] != unknown {
					p50[k] += " / " + p99[k]
				}
			}
			rows = append(rows, p99)
		default:
			row := f.row()
			row[1] = strings.Replace(row[1], " per connection", " by connection", 1) // the label that programs match
			rows = append(rows, row)
		}
	}
	return rows
}
