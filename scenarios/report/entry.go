package report

import (
	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
)

// Figure is one number that a spec measured.
type Figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit,omitempty"`
	Note  string  `json:"note,omitempty"` // such as a reference value, or the figure's accuracy
}

// Latency summarizes a histogram of durations, in microseconds.
type Latency struct {
	Name    string  `json:"name"`
	Count   int64   `json:"count"`
	Min     int64   `json:"minMicros"`
	Mean    float64 `json:"meanMicros"`
	P50     int64   `json:"p50Micros"`
	P90     int64   `json:"p90Micros"`
	P99     int64   `json:"p99Micros"`
	P999    int64   `json:"p999Micros"`
	Max     int64   `json:"maxMicros"`
	Buckets []Bar   `json:"buckets"` // with the bounds 1, 2, 5, 10 …; empty buckets at both ends are omitted
}

// Bar is a histogram bucket. It counts the durations above the previous bucket's bound, up to and including UpTo.
type Bar struct {
	UpTo  int64 `json:"upToMicros"`
	Count int64 `json:"count"`
}

// NewLatency summarizes a histogram of microseconds.
func NewLatency(name string, h *hdrhistogram.Histogram) Latency {
	l := Latency{Name: name, Count: h.TotalCount()}
	if l.Count > 0 {
		l.Min, l.Mean, l.Max = h.Min(), h.Mean(), h.Max()
		l.P50, l.P90 = h.ValueAtQuantile(50), h.ValueAtQuantile(90)
		l.P99, l.P999 = h.ValueAtQuantile(99), h.ValueAtQuantile(99.9)
		l.Buckets = coarseBuckets(h)
	}
	return l
}

// coarseBuckets merges the fine buckets of h into buckets with the bounds 1, 2, 5, 10 and so on. It omits the empty
// ones at both ends.
func coarseBuckets(h *hdrhistogram.Histogram) []Bar {
	var buckets []Bar
	nextBound := roundNumbers()
	upTo := nextBound()
	for _, fine := range h.Distribution() {
		for fine.To > upTo {
			upTo = nextBound()
			if len(buckets) > 0 {
				buckets = append(buckets, Bar{UpTo: upTo})
			}
		}
		switch {
		case len(buckets) > 0:
			buckets[len(buckets)-1].Count += fine.Count
		case fine.Count > 0:
			buckets = append(buckets, Bar{upTo, fine.Count})
		}
	}
	for len(buckets) > 0 && buckets[len(buckets)-1].Count == 0 {
		buckets = buckets[:len(buckets)-1]
	}
	return buckets
}

// roundNumbers returns a generator of the sequence 1, 2, 5, 10, 20, 50 …
func roundNumbers() (next func() int64) {
	factors := [...]int64{1, 2, 5}
	decade := int64(1)
	i := 0
	return func() int64 {
		if i == len(factors) {
			decade *= 10
			i = 0
		}
		number := decade * factors[i]
		i++
		return number
	}
}

// Check is one condition of a spec, with the value that was observed. A Check without a Name stands for a step that has
// no conditions.
type Check struct {
	Step     string          `json:"step,omitempty"`
	Name     string          `json:"name,omitempty"`
	Expected string          `json:"expected,omitempty"`
	Observed string          `json:"observed,omitempty"` // "" if nothing was measured
	Source   string          `json:"source,omitempty"`   // where the value comes from, or why there is none
	Outcome  outcome.Outcome `json:"state"`
	Change   string          `json:"change,omitempty"` // what the step changed
}

// Causes holds the sentences that explain why a spec failed, the likeliest first. The page begins with them.
type Causes []string

// Checks lists all conditions of a spec, in order.
type Checks []Check

// Table is a named table of text.
type Table struct {
	Name     string            `json:"name"`
	Columns  []string          `json:"columns"`
	Rows     [][]string        `json:"rows"`
	Note     string            `json:"note,omitempty"` // how to read it
	Outcomes []outcome.Outcome `json:"-"`              // selects each row's colour in HTML; may be shorter than Rows
	OnlyJSON bool              `json:"-"`              // omit the table from report.html, which shows its data in another form
}

// OutcomeOf returns the outcome of a row, or "" if it has none.
func (t Table) OutcomeOf(row int) outcome.Outcome {
	if row < len(t.Outcomes) {
		return t.Outcomes[row]
	}
	return ""
}

// Evidence records where the files and the lab of a failed spec were kept.
type Evidence struct {
	Folder string // relative to the report directory; empty if nothing was saved
	Lab    string // name of the lab that was left running; empty if none
}

// Diagnosis is an explanation of a spec's failure that is worked out after the spec has ended, such as that the machine
// was too small. If a spec attaches several, the first is used.
type Diagnosis struct {
	Message      string // replaces the failure's message
	Inconclusive bool   // the spec could not run or could not be measured
}

// Lack is the kind of prerequisite whose absence made a spec skip.
type Lack string

// The kinds of missing prerequisites.
const (
	LackPrivileges Lack = "privileges" // root, or a capability
	LackKernel     Lack = "kernel"     // a kernel feature
	LackTarget     Lack = "target"     // a feature of the broker under test, or its installation
	LackClient     Lack = "client"     // a client library on this machine
)

// NeedsRoot marks a spec that was skipped with [LackKernel] only because this process may not use the feature.
type NeedsRoot struct{}

// Unchecked names a part of a spec that could not be checked, and why. The rest of the spec may still pass.
type Unchecked string

// Notes holds remarks that a reader needs to interpret a spec's result. Attaching it replaces any earlier notes.
type Notes []string

// Entry is a value that a spec can attach to its report: [Figure], [Latency], [Timeline], [Table], [Checks], [Notes],
// [Causes], [Evidence], [Diagnosis], [Lack] or [Unchecked].
type Entry interface{ entryName() string }

func (f Figure) entryName() string   { return f.Name }
func (l Latency) entryName() string  { return l.Name }
func (t Timeline) entryName() string { return t.Name }
func (t Table) entryName() string    { return t.Name }
func (Checks) entryName() string     { return "checks" }
func (Causes) entryName() string     { return "causes" }
func (Notes) entryName() string      { return "notes" }
func (Evidence) entryName() string   { return "evidence" }
func (Unchecked) entryName() string  { return "unchecked" }
func (Diagnosis) entryName() string  { return "diagnosis" }
func (Lack) entryName() string       { return "lack" }
func (NeedsRoot) entryName() string  { return "needs root" }

// Attach adds e to the report of the current spec.
func Attach(e Entry) {
	ginkgo.AddReportEntry(e.entryName(), ginkgo.ReportEntryVisibilityNever, ginkgo.Offset(1), toValue(e))
}
