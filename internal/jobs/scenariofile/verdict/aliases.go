package verdict

import "github.com/brokerlab/brokerlab/internal/base/outcome"

// Outcome is [outcome.Outcome], until its users are renamed.
type Outcome = outcome.Outcome

// The outcomes, until their users are renamed.
const (
	Passed       = outcome.Passed
	Failed       = outcome.Failed
	Inconclusive = outcome.Inconclusive
)
