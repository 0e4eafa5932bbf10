package reproduce

import (
	"encoding/json"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
)

// jsonNames returns the words that JSON has for the outcomes of a decision.
func jsonNames() map[outcome.Outcome]string {
	return map[outcome.Outcome]string{
		outcome.Passed: "kept", outcome.Failed: "mismatch", outcome.Skipped: "unproven", outcome.Inconclusive: "failed",
	}
}

// JSONName returns the word that JSON has for the outcome of a decision.
func JSONName(o outcome.Outcome) string { return jsonNames()[o] }

// plainResult is a [Result] without its methods.
type plainResult Result

// MarshalJSON writes the outcome as its [JSONName].
func (r *Result) MarshalJSON() ([]byte, error) {
	renamed := plainResult(*r)
	renamed.Outcome = outcome.Outcome(JSONName(r.Outcome))
	return json.Marshal(renamed)
}

// UnmarshalJSON reads what [Result.MarshalJSON] writes.
func (r *Result) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, (*plainResult)(r))
	for o, name := range jsonNames() {
		if string(r.Outcome) == name {
			r.Outcome = o
			break
		}
	}
	return err
}
