package outcome

import "strings"

// Verdict is the outcome of a whole run, with its reason.
type Verdict struct {
	Outcome Outcome `json:"outcome"`
	Reason  string  `json:"reason"` // its first line must make sense alone
	// Partial marks a pass that left something out, such as the specs of a feature that the target lacks.
	Partial bool `json:"partial,omitempty"`
	// Degraded marks a run that is inconclusive only because a kernel feature is missing or needs root.
	Degraded bool `json:"-"`
}

// Label returns the outcome as people read it. Only a complete pass is a plain "passed".
func (v Verdict) Label() string {
	if v.Partial {
		return "passed, but not everything was checked"
	}
	return string(v.Outcome)
}

// Line returns the label and the first line of the reason.
func (v Verdict) Line() string {
	reason, _, _ := strings.Cut(v.Reason, "\n")
	return v.Label() + ": " + strings.TrimSuffix(reason, ":")
}

// WithError returns the verdict of a run that has also had err, which may be nil. Such a run is inconclusive, unless it
// has observed a failure.
func (v Verdict) WithError(err error) Verdict {
	switch {
	case err == nil:
		return v
	case v.Outcome == Failed:
		v.Reason += "\n" + err.Error()
		return v
	}
	return Verdict{Outcome: Inconclusive, Reason: err.Error()}
}
