package report

import (
	"fmt"
	"slices"
	"strings"
)

const (
	// failuresShown is how many failures the top of a report has. The others are in their suites.
	failuresShown = 10
	// rowsShown is how many specs a report may have for its suites to start open.
	rowsShown = 30
	// messageLines is how much of a failure's message is at the top.
	messageLines = 8
	// A histogram needs histogramCount times in histogramBars bars to say more than its percentiles. A spec shows histogramsShown.
	histogramCount, histogramBars, histogramsShown = 200, 3, 3
	// suitesNamed is how many suites the heading names.
	suitesNamed = 4
	// figuresShown is how many figures the row of a spec has.
	figuresShown = 3
	// plainTitle is the title of brokerlab run. The heading replaces it with what ran.
	plainTitle = "brokerlab"
)

// overview is a report as report.gohtml shows it.
type overview struct {
	*Report
	Verdict  Verdict
	Counts   counts
	Failures []*row // the first failuresShown
	Gaps     []*gap
	Lead     *row // whose first timeline is at the top; may be nil
	Suites   []*suite
}

// row is a spec on the page.
type row struct {
	*Spec
	ID         string
	Charts     []Timeline // without the one at the top
	Histograms []Latency
	Lead, Open bool
}

// suite is the specs of one suite, in the order in which they ran.
type suite struct {
	Name   string
	Counts counts
	Rows   []*row
	Open   bool
}

// counts is how many specs ended in each way. Unlike in [Totals], the failed ones do not include the inconclusive ones.
type counts struct {
	Totals
	Inconclusive int
	Partial      int // of the passed ones, those that left out a check
	Seconds      float64
}

func (c *counts) count(s *Spec) {
	c.add(s.State)
	c.Seconds += s.Seconds
	if s.State == Passed && len(s.Unchecked) > 0 {
		c.Partial++
	}
	if s.Inconclusive {
		c.Failed, c.Inconclusive = c.Failed-1, c.Inconclusive+1
	}
}

// gap is one reason why specs were skipped or not checked in full.
type gap struct {
	Text  string
	First *row
	Specs int
}

func (r *Report) overview() *overview {
	o := &overview{Report: r, Verdict: r.verdict()}
	rows := make([]*row, len(r.Specs))
	suites := map[string]*suite{}
	for i := range r.Specs {
		s := newRow(&r.Specs[i], i)
		rows[i], s.Open = s, len(r.Specs) == 1
		if suites[s.Suite] == nil {
			suites[s.Suite] = &suite{Name: s.Suite, Open: len(r.Specs) <= rowsShown}
			o.Suites = append(o.Suites, suites[s.Suite])
		}
		suites[s.Suite].Rows = append(suites[s.Suite].Rows, s)
		suites[s.Suite].Counts.count(s.Spec)
		o.Counts.count(s.Spec)
		if s.State == Failed && len(o.Failures) < failuresShown {
			o.Failures = append(o.Failures, s)
		}
	}
	o.Gaps = gaps(rows)
	if o.Lead = o.lead(rows); o.Lead != nil {
		o.Lead.Lead, o.Lead.Charts = true, o.Lead.Charts[1:]
	}
	return o
}

func newRow(s *Spec, index int) *row {
	r := &row{Spec: s, ID: fmt.Sprintf("spec-%d", index)}
	r.Charts = slices.DeleteFunc(slices.Clone(s.Timelines), func(t Timeline) bool {
		return t.end() == 0 || s.State != Failed && len(s.Checks) == 0 && t.flat()
	})
	for _, l := range slices.Backward(s.Latencies) { // those of the fleets come last, after the spec's own
		same := func(other Latency) bool { return slices.Equal(other.Buckets, l.Buckets) }
		if l.Count >= histogramCount && len(l.Buckets) >= histogramBars {
			r.Histograms = slices.Insert(slices.DeleteFunc(r.Histograms, same), 0, l)
		}
	}
	r.Histograms = r.Histograms[:min(len(r.Histograms), histogramsShown)]
	return r
}

// lead chooses the spec whose chart is at the top: the only one, or the first failure that has a chart and is not among overlaid runs.
func (o *overview) lead(rows []*row) *row {
	for _, r := range rows {
		if (r.State == Failed || len(rows) == 1) && len(r.Charts) > 0 && !o.compared(r.Spec) {
			return r
		}
	}
	return nil
}

// Heading says what ran, and against what.
func (o *overview) Heading() string {
	var names []string
	for _, s := range o.Suites {
		names = append(names, s.Name)
	}
	what := o.Title
	switch n := len(names); {
	case what != "" && what != plainTitle:
	case o.Noun() == "scenario" && len(o.Specs) == 1:
		what = withoutFile(o.Specs[0].Name)
	case o.Noun() == "scenario":
		what = fmt.Sprintf("%d scenarios", len(o.Specs))
	case n == 0 || slices.Contains(names, ""):
	case n == 1:
		what = "Suite " + names[0]
	case n <= suitesNamed:
		what = "Suites " + strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	default:
		what = fmt.Sprintf("%d suites", n)
	}
	return strings.TrimSuffix(what+" on "+o.Target, " on ")
}

// withoutFile cuts a scenario's title before its file, which is in the last parentheses. Name and file may have their own.
func withoutFile(title string) string {
	for rest := title; strings.Contains(rest, " ("); {
		rest = rest[:strings.LastIndex(rest, " (")]
		if file := title[len(rest):]; strings.Count(file, "(") == strings.Count(file, ")") {
			return rest
		}
	}
	return title
}

func (o *overview) compared(s *Spec) bool {
	return slices.ContainsFunc(o.Comparisons, func(c Comparison) bool { return slices.Contains(c.Specs, s.Name) })
}

// LeadChart is the chart at the top.
func (o *overview) LeadChart() Timeline { return newRow(o.Lead.Spec, 0).Charts[0] }

// Noun is what the report counts.
func (o *overview) Noun() string {
	if len(o.Suites) == 1 && o.Suites[0].Name == "scenario" {
		return "scenario"
	}
	return "spec"
}

// MoreFailures is how many failures are not at the top.
func (o *overview) MoreFailures() int { return o.Totals.Failed - len(o.Failures) }

func gaps(rows []*row) []*gap {
	var all []*gap
	byText := map[string]*gap{}
	add := func(text string, r *row) {
		if byText[text] == nil {
			byText[text] = &gap{Text: text, First: r}
			all = append(all, byText[text])
		}
		byText[text].Specs++
	}
	for _, r := range rows {
		if why, _, _ := strings.Cut(r.Message, "\n"); r.State == Skipped {
			add(strings.TrimSuffix("skipped: "+why, ": "), r)
		}
		for _, what := range r.Unchecked {
			add("not checked: "+what, r)
		}
	}
	return all
}

// verdict is a plain pass only if specs ran, and all of them passed with all their checks.
func (r *Report) verdict() Verdict {
	some := func(is func(Spec) bool) bool { return slices.ContainsFunc(r.Specs, is) }
	switch {
	case some(func(s Spec) bool { return s.State == Failed && !s.Inconclusive }):
		return Verdict{State: Failed, Text: "failed"}
	case slices.ContainsFunc(r.Problems, func(p string) bool { return strings.HasPrefix(p, "Interrupted") }):
		return Verdict{State: Skipped, Text: "interrupted"}
	case r.Totals.Failed > 0:
		return Verdict{State: Skipped, Text: "inconclusive"}
	case !r.Succeeded:
		return Verdict{State: Failed, Text: "failed"}
	case r.Totals.Passed == 0:
		return Verdict{State: Skipped, Text: "nothing was checked"}
	case some(func(s Spec) bool { return s.State == Skipped || len(s.Unchecked) > 0 }):
		return Verdict{State: Skipped, Text: "passed, but not everything was checked"}
	}
	return Verdict{State: Passed, Text: "passed"}
}

// Result is the spec's state as the page shows it.
func (r *row) Result() Verdict {
	switch {
	case r.Inconclusive:
		return Verdict{State: Skipped, Text: "inconclusive"}
	case r.State == Passed && len(r.Unchecked) > 0:
		return Verdict{State: Skipped, Text: "passed in part"}
	}
	return Verdict{State: r.State, Text: string(r.State)}
}

// Excerpt is the beginning of the message.
func (r *row) Excerpt() string {
	const mostBytes = 1000
	lines := strings.SplitAfterN(r.Message, "\n", messageLines+1)
	text := strings.Join(lines[:min(len(lines), messageLines)], "")
	if text = strings.ToValidUTF8(text[:min(len(text), mostBytes)], ""); text != r.Message {
		text += "…"
	}
	return text
}

// Unmet is the checks that ran and did not pass.
func (r *row) Unmet() Checks {
	return slices.DeleteFunc(slices.Clone(r.Checks), func(c Check) bool { return c.State == Passed || c.Expected == "" })
}

// KeyFigures is the figures that the row shows without being opened.
func (r *row) KeyFigures() []Figure { return r.Figures[:min(len(r.Figures), figuresShown)] }

// Detailed reports whether the row opens.
func (r *row) Detailed() bool {
	return r.Lead || r.Message != "" || r.Output != "" || len(r.Checks)+len(r.Notes)+len(r.Figures)+len(r.Latencies)+len(r.Charts)+len(r.Tables) > 0
}
