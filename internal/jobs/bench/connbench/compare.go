package connbench

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Named is a run with its name in a comparison.
type Named struct {
	Name   string
	Result *Result
}

// Comparison holds the figures of several runs side by side.
type Comparison struct {
	Runs        []ComparedRun    `json:"runs"`
	Differences []Difference     `json:"differences"`
	Figures     []ComparedFigure `json:"figures"`
	Warnings    []string         `json:"warnings,omitempty"` // see [Distortions]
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
	Step int    `json:"step,omitempty"` // the [Step.Want] of the step; 0 for all steps together
	Unit string `json:"unit"`           // count, perSecond, microseconds or bytes
	// Values and Ratios have an element for each run, which is nil if it is not known. A ratio is a run's value divided
	// by the first run's.
	Values []*float64 `json:"values"`
	Ratios []*float64 `json:"ratios"`

	figure *figure
}

// allSteps is the [ComparedFigure.Step] of a figure of a whole run.
const allSteps = 0

// figure is one number of a step, or of a whole run. Only one of ofStep and ofRun is set. Both return NaN if the number
// is not known.
type figure struct {
	name, label, unit string
	format            func(float64) string
	ofStep            stepValue
	ofRun             func(*Result) float64
}

// figures returns the rows of the table of steps, with p50 and p99 apart, and the admission latency.
func figures() []*figure {
	var all []*figure
	for _, row := range stepRows() {
		add := func(name, label string, value stepValue) {
			all = append(all, &figure{name: name, label: label, unit: row.unit, format: row.format, ofStep: value})
		}
		switch {
		case row.p99 != nil:
			label := strings.TrimSuffix(row.label, percentilesSuffix)
			add(row.name+".p50", label+" p50", row.value)
			add(row.name+".p99", label+" p99", row.p99)
		case row.name == "unconnected": // the table of one run leaves out a zero
			add(row.name, row.label, func(s *Step) float64 { return float64(s.Failed) })
		default:
			add(row.name, row.label, row.value)
		}
	}
	return append(all,
		admissionFigure("p50", func(p *Percentiles) Interval { return p.P50 }),
		admissionFigure("p99", func(p *Percentiles) Interval { return p.P99 }))
}

// admissionFigure returns a percentile of the admission latency. It is known only if all clients were admitted, because
// a ratio of lower bounds means nothing.
func admissionFigure(percentile string, pick func(*Percentiles) Interval) *figure {
	return &figure{
		name: "admission." + percentile, label: "admission " + percentile, unit: unitMicros,
		format: func(micros float64) string { return report.Micros(int64(micros)) },
		ofRun: func(r *Result) float64 {
			if r.Totals == nil || r.Totals.Admission == nil || r.Totals.Admission.Unfinished > 0 {
				return math.NaN()
			}
			return math.Round(pick(r.Totals.Admission).AtLeast * 1e6)
		},
	}
}

// findFigure returns the figure with this name, or nil.
func findFigure(name string) *figure {
	for _, f := range figures() {
		if f.name == name {
			return f
		}
	}
	return nil
}

// FigureNames returns the names that a [ComparedFigure] can have.
func FigureNames() []string {
	var names []string
	for _, f := range figures() {
		names = append(names, f.name)
	}
	return names
}

// FigureUnit returns the [ComparedFigure.Unit] of one of [FigureNames], and "" for any other name.
func FigureUnit(name string) string {
	if f := findFigure(name); f != nil {
		return f.unit
	}
	return ""
}

// valueIn returns the figure in the step of r with this [Step.Want], or in the whole run for [allSteps]. It returns nil
// if the figure is not known.
func (f *figure) valueIn(r *Result, want int) *float64 {
	step := slices.IndexFunc(r.Steps, func(s Step) bool { return s.Want == want })
	switch {
	case f.ofStep != nil && step >= 0:
		return orNil(f.ofStep(&r.Steps[step]))
	case f.ofRun != nil && want == allSteps:
		return orNil(f.ofRun(r))
	}
	return nil
}

// NewComparison returns each figure that at least one of the runs has, step by step.
func NewComparison(runs []Named) *Comparison {
	c := &Comparison{Differences: differences(runs), Figures: []ComparedFigure{}, Warnings: Distortions(runs)}
	for _, r := range runs {
		c.Runs = append(c.Runs, ComparedRun{Name: r.Name, Verdict: r.Result.Verdict, TLS: r.Result.TLS})
	}
	all := figures()
	for _, want := range append(stepSizes(runs), allSteps) {
		for _, f := range all {
			if compared := compareFigure(runs, want, f); compared.knownValues() > 0 {
				c.Figures = append(c.Figures, compared)
			}
		}
	}
	return c
}

// stepSizes returns each [Step.Want] of any of the runs, in increasing order.
func stepSizes(runs []Named) []int {
	sizes := map[int]bool{}
	for _, r := range runs {
		for i := range r.Result.Steps {
			sizes[r.Result.Steps[i].Want] = true
		}
	}
	return slices.Sorted(maps.Keys(sizes))
}

func compareFigure(runs []Named, want int, f *figure) ComparedFigure {
	c := ComparedFigure{Name: f.name, Step: want, Unit: f.unit, Ratios: make([]*float64, len(runs)), figure: f}
	for i, r := range runs {
		value := f.valueIn(r.Result, want)
		c.Values = append(c.Values, value)
		if first := c.Values[0]; first != nil && value != nil && *first > 0 {
			c.Ratios[i] = new(*value / *first)
		}
	}
	return c
}

// knownValues returns how many runs have the figure.
func (f *ComparedFigure) knownValues() int {
	n := 0
	for _, value := range f.Values {
		if value != nil {
			n++
		}
	}
	return n
}
