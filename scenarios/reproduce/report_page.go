package reproduce

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// listedFailures is the number of failures that are listed at the top of the page. The grid has all of them.
const listedFailures = 10

// page builds the report's HTML page. It returns nil if the results do not come from a check.
func (r *Run) page(rep *report.Report) *report.Page {
	if len(r.Results) == 0 || slices.ContainsFunc(r.Results, func(item Result) bool { return item.policy == nil }) {
		return nil
	}
	lead := fmt.Sprintf("%s UTC · %.1f s", r.Started.UTC().Format(time.DateTime), rep.Seconds)
	if r.Target != "" {
		lead += " · on " + r.Target
	}
	page := &report.Page{Title: rep.Title, Lead: []string{lead}, Verdict: r.verdict()}
	if reasons := r.Unproven(); len(reasons) > 0 {
		section := report.Section{Name: "Unproven decisions"}
		for _, item := range reasons {
			section.Text = append(section.Text,
				report.Clean(fmt.Sprintf("%d of %d: %s", item.Count, len(r.Results), item.Text)))
		}
		page.Sections = append(page.Sections, section)
	}
	decisions := report.Section{Name: "Decisions", Text: []string{"Only the operations that a cell names were checked, each from one or more " +
		"of its addresses. The deciding ACLs are the lab file's: a response does not name one."}}
	var err error
	if decisions.Grid, err = r.grid(r.Results[0].policy); err != nil {
		decisions.Text = []string{
			fmt.Sprintf("There is no grid (%v). %s has every decision and the coverage.", err, report.JSONFile),
		}
	}
	page.Sections = append(page.Sections, decisions)
	if notes := rep.Notes[1:]; len(notes) > 0 { // the first note is the coverage
		page.Sections = append(page.Sections, report.Section{Name: "Notes", Text: notes})
	}
	return page
}

func (r *Run) verdict() *report.Verdict {
	n := Tally(r.Results)
	parts := []string{fmt.Sprintf("%d of %d decisions as expected", n[Kept], len(r.Results))}
	for _, p := range []struct {
		outcome Outcome
		text    string
	}{{Mismatch, "not as expected"}, {Failed, "could not be checked"}, {Unproven, "unproven"}} {
		if n[p.outcome] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n[p.outcome], p.text))
		}
	}
	v, word := &report.Verdict{State: report.Passed}, "Passed"
	switch err := r.Inconclusive(); {
	case n[Mismatch] > 0:
		v.State, word = report.Failed, "Failed"
	case err != nil:
		v.State, word, v.Details = report.Failed, "Inconclusive", []string{report.Clean(err.Error())}
	case n[Unproven] > 0 || r.Coverage.Exercised < r.Coverage.ACLs || r.Coverage.ACLs == 0:
		v.State, word = report.Skipped, "Passed with gaps"
	}
	v.Text, v.Failures = fmt.Sprintf("%s: %s. %s.",
		word, strings.Join(parts, ", "), r.Coverage), r.failures(n[Mismatch]+n[Failed])
	return v
}

// failures describes the first few of total failures. Mismatches come before decisions that could not be checked.
func (r *Run) failures(total int) []string {
	var texts []string
	for _, outcome := range []Outcome{Mismatch, Failed} {
		for i := range r.Results {
			if r.Results[i].Outcome == outcome && len(texts) < listedFailures {
				texts = append(texts, report.Clean(r.Results[i].failure(r.File)))
			}
		}
	}
	if more := total - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more: filter the grid by result", more))
	}
	return texts
}

// failure describes a result that is not as expected or could not be checked.
func (r *Result) failure(labFile string) string {
	rule := "decided by " + r.DecidedBy()
	if d := r.gridDecision(); len(d.ACLs) == 0 {
		rule, _, _ = strings.Cut(d.Why, "\n")
	}
	return fmt.Sprintf("%s\n%s\nin the lab file: %s\n%s:%d: %s",
		r.headline(), r, rule, cmp.Or(r.File, labFile), r.Line, r.Why)
}
