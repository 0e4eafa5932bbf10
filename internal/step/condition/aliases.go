package condition

import "github.com/brokerlab/brokerlab/internal/base/outcome"

// Outcome is [outcome.Outcome], until its users are renamed.
type Outcome = outcome.Outcome

// The outcomes, until their users are renamed.
const (
	Passed       = outcome.Passed
	Failed       = outcome.Failed
	Inconclusive = outcome.Inconclusive
)

// Worst is [outcome.Worst], until its users are renamed.
func Worst(outcomes ...Outcome) Outcome { return outcome.Worst(outcomes...) }

// OfReview is [outcome.OfReview], until its users are renamed.
func OfReview(failures int, doubts []string) Outcome { return outcome.OfReview(failures, doubts) }
