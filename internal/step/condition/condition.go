package condition

import (
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
)

// Op compares an observed value with the expected one.
type Op string

// The operators.
const (
	Less           Op = "<"
	LessOrEqual    Op = "<="
	Greater        Op = ">"
	GreaterOrEqual Op = ">="
	Equal          Op = "="
	NotEqual       Op = "!="
)

// Condition is one comparison of a metric with a value. A [Scope] makes it.
type Condition struct {
	Metric Metric
	Prefix string // a client group or a node; "": all of them
	Op     Op
	Value  float64 // in the base unit of the metric
	Name   string  // instead of Value, see [Metric.Names]

	operand string // as it was written
}

// String is c in a form that [Scope.Parse] reads.
func (c *Condition) String() string {
	return strings.TrimPrefix(c.Prefix+"."+c.Metric.Name, ".") + " " + string(c.Op) + " " + c.operand
}

// Result holds the outcome of a condition and the observation behind it.
type Result struct {
	Outcome  outcome.Outcome // inconclusive if the condition was not measured, or has no evidence
	Observed string          // the observed value, formatted for display; "" without an observation
	Note     string          // the source of the value, or why the condition was not measured
	Gap      *Gap            // the gap that prevented a measurement, if any
	// NoEvidence marks an inconclusive condition that holds, but only for an [Observation.Empty].
	NoEvidence bool
}

// IsUnmeasured reports whether the observation leaves open if the condition holds.
func (r Result) IsUnmeasured() bool { return r.Outcome == outcome.Inconclusive && !r.NoEvidence }

// Check evaluates c.
func (c *Condition) Check(o Observation) Result {
	if !o.Measured && len(o.Gaps) > 0 {
		return Result{Outcome: outcome.Inconclusive, Note: o.Gaps[0].Why, Gap: &o.Gaps[0]}
	}
	if !o.Measured || math.IsNaN(o.Low) || math.IsNaN(o.High) || c.Name != "" && o.Name == "" {
		return Result{Outcome: outcome.Inconclusive, Note: o.Note}
	}
	r := Result{Observed: c.observed(o), Note: o.Note}
	gap := slices.IndexFunc(o.Gaps, func(g Gap) bool {
		always, _ := c.holds(Between(min(o.Low, g.Low), max(o.High, g.High), ""))
		return !always
	})
	switch always, never := c.holds(o); {
	case never:
		r.Outcome = outcome.Failed
	case gap >= 0:
		r.Outcome, r.Note, r.Gap = outcome.Inconclusive, o.Gaps[gap].Why, &o.Gaps[gap]
	case always && o.Empty:
		r.Outcome, r.NoEvidence = outcome.Inconclusive, true
	case always:
		r.Outcome = outcome.Passed
	default:
		r.Outcome, r.Note = outcome.Inconclusive, "only a bound is known, and it does not decide the condition; "+o.Note
	}
	return r
}

// HoldsAtZero reports whether c holds before anything is counted.
func (c *Condition) HoldsAtZero() bool {
	always, _ := c.holds(Exactly(0, ""))
	return always
}

// HoldsAlways reports whether c holds for every value that a metric can have.
func (c *Condition) HoldsAlways() bool {
	highest := math.Inf(1)
	if c.Metric.Unit == Share {
		highest = Whole
	}
	always, _ := c.holds(Between(0, highest, ""))
	return always
}

// holds reports whether c is true for every value that o allows, and whether it is for none.
func (c *Condition) holds(o Observation) (always, never bool) {
	below, above := o.High < c.Value, o.Low > c.Value
	notAbove, notBelow := o.High <= c.Value, o.Low >= c.Value
	same, different := notAbove && notBelow, below || above
	if c.Name != "" {
		same = strings.EqualFold(c.Name, o.Name)
		different = !same
	}
	switch c.Op {
	case Less:
		return below, notBelow
	case LessOrEqual:
		return notAbove, above
	case Greater:
		return above, notAbove
	case GreaterOrEqual:
		return notBelow, below
	case Equal:
		return same, different
	case NotEqual:
		return different, same
	}
	return false, false
}

func (c *Condition) observed(o Observation) string {
	if c.Name != "" {
		return o.Name
	}
	format := func(v float64) string {
		const usual, most = 3, 12
		digits := usual // and more where rounding would make the value look like the threshold
		for digits < most && v != c.Value && c.Metric.Unit.format(v, digits) == c.Metric.Unit.format(c.Value, digits) {
			digits++
		}
		return c.Metric.Unit.format(v, digits)
	}
	low := format(o.Low)
	switch {
	case math.IsInf(o.High, 1):
		return "at least " + low
	case format(o.High) != low:
		return low + " to " + format(o.High)
	}
	return low
}
