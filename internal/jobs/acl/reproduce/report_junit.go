package reproduce

import (
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// maxJUnitSpecs is the number of decisions and unexercised ACLs that junit.xml lists one by one. GitLab refuses a file of
// over 30 MB.
const maxJUnitSpecs = 10_000

// summaryCases returns the JUnit cases of a large run: the coverage, one case for each principal, and the first decisions
// that failed or were inconclusive.
func (r *Run) summaryCases(coverage *report.Spec) []report.Case {
	cases := []report.Case{{Class: coverageSuite, Name: r.Coverage.String(), Outcome: coverage.Outcome, Message: coverage.Message}}
	var problems []report.Case
	counts := map[string]map[outcome.Outcome]int{}
	for i := range r.Results {
		result := &r.Results[i]
		if counts[result.Principal] == nil {
			counts[result.Principal] = map[outcome.Outcome]int{}
		}
		counts[result.Principal][result.Outcome]++
		if result.Outcome.IsProblem() && len(problems) < maxJUnitSpecs {
			spec := result.specReport(r.File)
			problems = append(problems, report.Case{
				Class: result.Principal, Name: spec.LeafNodeText, Outcome: result.Outcome, Message: spec.Failure.Message,
				Seconds: result.Took.Seconds(),
			})
		}
	}
	for _, principal := range slices.Sorted(maps.Keys(counts)) {
		cases = append(cases, principalCase(principal, counts[principal]))
	}
	return append(cases, problems...)
}

// principalCase returns the case for all decisions of a principal. It is skipped only if none was checked.
func principalCase(principal string, counts map[outcome.Outcome]int) report.Case {
	c := report.Case{Class: principal, Name: "all decisions"}
	for _, o := range []outcome.Outcome{outcome.Skipped, outcome.Passed, outcome.Inconclusive, outcome.Failed} {
		if counts[o] > 0 {
			c.Outcome = o
		}
	}
	c.Output = fmt.Sprintf("%d passed, %d failed, %d inconclusive, %d not checked",
		counts[outcome.Passed], counts[outcome.Failed], counts[outcome.Inconclusive], counts[outcome.Skipped])
	c.Message = c.Output
	return c
}
