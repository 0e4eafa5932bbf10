package scenariofile

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/reproduce"
)

// compareExpect compares the decisions under the file's key expect with its ACLs, as they are before the first step.
func (s *Scenario) compareExpect() (outcome.Outcome, string) {
	if len(s.plan.File.Expect) == 0 {
		return outcome.Passed, ""
	}
	book, err := reproduce.Open(s.plan.File)
	if err != nil {
		return outcome.Inconclusive, fmt.Sprintf("%s: could not run: %v", s.Result.File, err)
	}
	lines := book.Disagreements(s.Result.File)
	if len(lines) == 0 {
		return outcome.Passed, ""
	}
	const most = 20
	if len(lines) > most {
		lines = append(lines[:most], fmt.Sprintf("and %d more: brokerlab check lists them all", len(lines)-most))
	}
	return outcome.Failed, strings.Join(lines, "\n")
}
