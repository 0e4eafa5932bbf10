// Package outcome says how a condition, a step, a spec or a whole run has ended.
//
// A run has one [Verdict]. Its exit status, its last line, its reports and its live page all show that value, and none
// of them judges the run again.
package outcome

// Outcome is how something that was to be checked has ended.
type Outcome string

// The outcomes.
const (
	Passed       Outcome = "passed"
	Failed       Outcome = "failed"       // a fault of what is under test was observed
	Inconclusive Outcome = "inconclusive" // it could not run, be measured or be checked in full
	Skipped      Outcome = "skipped"      // it was not tried
)

// Mark returns the outcome as one character.
func (o Outcome) Mark() string {
	return map[Outcome]string{Passed: "✓", Failed: "✗", Inconclusive: "?", Skipped: "–"}[o]
}

// IsProblem reports whether o is [Failed] or [Inconclusive].
func (o Outcome) IsProblem() bool { return o == Failed || o == Inconclusive }

// Worst returns [Failed] if any outcome is that, else the first that is not [Passed], else Passed.
func Worst(outcomes ...Outcome) Outcome {
	worst := Passed
	for _, o := range outcomes {
		if o == Failed || worst == Passed {
			worst = o
		}
	}
	return worst
}

// OfReview returns the outcome of a review from the number of its findings and what it could not check.
func OfReview(failures int, doubts []string) Outcome {
	switch {
	case failures > 0:
		return Failed
	case len(doubts) > 0:
		return Inconclusive
	}
	return Passed
}
