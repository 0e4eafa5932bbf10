package reproduce

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// listedFailures is the number of failures that are listed at the top of the page. The grid has all of them.
const listedFailures = 10

// buildPage builds the report's HTML page. It returns nil if there are no results, or if any of them was not produced
// by a [Book]'s check and so has no policy.
func (r *Run) buildPage(rep *report.Report) *report.Page {
	if len(r.Results) == 0 || slices.ContainsFunc(r.Results, func(item Result) bool { return item.policy == nil }) {
		return nil
	}
	lead := fmt.Sprintf("%s UTC · %.1f s", r.Started.UTC().Format(time.DateTime), rep.Seconds)
	if r.Target != "" {
		lead += " · on " + r.Target
	}
	page := &report.Page{Title: rep.Title, Lead: []string{lead}, Header: r.header()}
	if reasons := r.Unproven(); len(reasons) > 0 {
		section := report.Section{Name: "Decisions that were not checked"}
		for _, item := range reasons {
			section.Text = append(section.Text,
				report.Clean(fmt.Sprintf("%d of %d: %s", item.Count, len(r.Results), item.Text)))
		}
		page.Sections = append(page.Sections, section)
	}
	decisions := report.Section{Name: "Decisions", Text: []string{"Only the operations that a cell names were checked, each from one or more " +
		"of its addresses. The deciding ACLs are the lab file's: a response does not name one."}}
	if grid, err := r.buildGrid(r.Results[0].policy); err == nil {
		decisions.Part = grid.Part()
	} else {
		decisions.Text = []string{
			fmt.Sprintf("There is no grid (%v). %s has every decision and the coverage.", err, report.JSONFile),
		}
	}
	page.Sections = append(page.Sections, decisions)
	if notes := rep.Notes[1:]; len(notes) > 0 { // skip the first note, the coverage, which the verdict shows already
		page.Sections = append(page.Sections, report.Section{Name: "Notes", Text: notes})
	}
	return page
}

// header returns the top of the HTML page: the verdict, the counts of the outcomes and the first failures.
func (r *Run) header() *report.Header {
	h := report.HeaderOf(r.Verdict())
	if h.Tone != outcome.Passed { // the reason of a complete pass has all the counts
		h.Details = append(h.Details, fmt.Sprintf("Decisions: %s. %s.", r.Counts(), r.Coverage))
	}
	counts := Tally(r.Results)
	h.Failures = r.describeFailures(counts[outcome.Failed] + counts[outcome.Inconclusive])
	return h
}

// describeFailures describes up to listedFailures failures, mismatches first and then decisions that could not be
// checked. If the given total is larger, a last entry counts the rest.
func (r *Run) describeFailures(total int) []string {
	var texts []string
	for _, o := range []outcome.Outcome{outcome.Failed, outcome.Inconclusive} {
		for i := range r.Results {
			if r.Results[i].Outcome == o && len(texts) < listedFailures {
				texts = append(texts, report.Clean(r.Results[i].describeFailure(r.File)))
			}
		}
	}
	if unlisted := total - len(texts); unlisted > 0 {
		texts = append(texts, fmt.Sprintf("and %d more: filter the grid by result", unlisted))
	}
	return texts
}

// describeFailure describes a result that is not as expected or is inconclusive.
func (r *Result) describeFailure(labFile string) string {
	rule := "decided by " + r.DecidedBy()
	if d := r.gridDecision(); len(d.ACLs) == 0 {
		rule, _, _ = strings.Cut(d.Why, "\n")
	}
	return fmt.Sprintf("%s\n%s\nin the lab file: %s\n%s:%d: %s",
		r.headline(), r, rule, cmp.Or(r.File, labFile), r.Line, r.Why)
}
