//go:build linux

package lab

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/reproduce"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// briefly is how many failures, and how many ACLs that were not exercised, a summary lists.
const briefly = 20

// print writes the run as JSON, or its decisions, failures and summary.
func (o *checkOptions) print(w io.Writer, run *reproduce.Run) error {
	if o.format == cli.FormatJSON {
		totals := map[string]int{}
		for ended, n := range reproduce.Tally(run.Results) {
			totals[reproduce.JSONName(ended)] = n
		}
		return cli.PrintJSON(w, struct {
			outcome.Verdict

			File      string                 `json:"file"`
			Target    string                 `json:"target"`
			Results   []reproduce.Result     `json:"results"`
			Totals    map[string]int         `json:"totals"`
			Coverage  reproduce.Coverage     `json:"coverage"`
			Notes     []string               `json:"notes,omitempty"`
			Replaced  labconfig.Replacements `json:"replaced,omitempty"`
			Unchecked []string               `json:"unchecked,omitempty"`
		}{run.Verdict(), run.File, run.Target, run.Results, totals, run.Coverage, run.Notes, o.replaced, run.Unchecked})
	}
	if len(run.Results) == 0 {
		return nil // the verdict says why
	}
	text, most := bufio.NewWriter(w), briefly
	if o.details {
		most = math.MaxInt
		addResults(text, run.Results, filepath.Dir(run.File)+"/")
	}
	addFailures(text, run, most)
	if gaps := run.Coverage.NotExercised; len(gaps) > 0 {
		fmt.Fprint(text, "\nACLs that were not exercised:\n")
		addGaps(text, gaps, most, "--details lists all")
	}
	if reasons := run.Unproven(); len(reasons) > 0 {
		fmt.Fprint(text, "\nDecisions that were not checked:\n")
		for _, r := range reasons {
			printHanging(text, fmt.Sprintf("%7d  ", r.Count), r.Text)
		}
	}
	notes, warning := o.notes(run)
	if len(notes) > 0 {
		fmt.Fprintln(text)
		addNotes(text, notes)
	}
	fmt.Fprintf(text, "\n%s in %.1f s: %s\n%s on %s\n", textfmt.Plural(len(run.Results), "decision"), time.Since(run.Started).Seconds(),
		run.Counts(), run.Coverage, run.Target)
	if o.reportDir != "" {
		fmt.Fprintf(text, "report: %s\n", filepath.Join(o.reportDir, report.HTMLFile))
	}
	if o.keep && o.Servers == "" {
		fmt.Fprintf(text, "the lab is up: brokerlab lab down %s removes it\n", shellPath(run.File))
	}
	fmt.Fprint(text, warning)
	return text.Flush()
}

// splitNotes takes out the note that the lab's source ignores its ACLs, and returns it as a line. That line is printed
// last, because no result of such a lab holds for the source.
func splitNotes(all []string) (notes []string, warning string) {
	i := slices.Index(all, serverconfig.IgnoredACLs)
	if i < 0 {
		return all, ""
	}
	return slices.Concat(all[:i], all[i+1:]), "warning: " + all[i] + "\n"
}

// printHanging writes lead followed by text, which is wrapped with a hanging indent and has its control characters
// escaped. It ignores write errors, so w must be a writer that reports them later or cannot fail.
func printHanging(w io.Writer, lead, text string) {
	_ = textfmt.PrintHanging(w, lead, textfmt.Printable(text))
}

func addNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		printHanging(w, "note: ", note)
	}
}

// addGaps lists up to most ACLs under their reasons. When it must cut the list, it takes some of each reason.
func addGaps(w io.Writer, gaps []reproduce.Gap, most int, rest string) {
	var reasons []string
	byReason := map[string][]*reproduce.Gap{}
	for i := range gaps {
		why := gaps[i].Why()
		if byReason[why] == nil {
			reasons = append(reasons, why)
		}
		byReason[why] = append(byReason[why], &gaps[i])
	}
	each, listed := most, 0
	if len(gaps) > most {
		each = max(most/len(reasons), 1)
	}
	for _, reason := range reasons[:min(len(reasons), most)] {
		same := byReason[reason]
		for _, g := range same[:min(len(same), each)] {
			printHanging(w, "  ", g.Text())
			listed++
		}
		if len(same) > each {
			fmt.Fprintf(w, "  and %d more\n", len(same)-each)
		}
		printHanging(w, "      ", reason)
	}
	if listed < len(gaps) {
		fmt.Fprintf(w, "  %d of these %d are listed; %s\n", listed, len(gaps), rest)
	}
}

// addFailures lists up to most decisions that are not as expected or are inconclusive.
func addFailures(w io.Writer, run *reproduce.Run, most int) {
	failures := 0
	for i := range run.Results {
		r := &run.Results[i]
		if !r.Outcome.IsProblem() {
			continue
		}
		failures++
		if failures > most {
			continue
		}
		fmt.Fprintf(w, "\n%s:%d: %s\n", cmp.Or(r.File, run.File), r.Line, textfmt.Printable(r.String()))
		printHanging(w, "  ", fmt.Sprintf("expected %s, seen %s: %s", r.Expected, cmp.Or(r.Seen, "nothing"), r.Why))
		printHanging(w, "  ", "decided by "+r.DecidedBy())
	}
	if failures > most {
		fmt.Fprintf(w, "\nand %d more failures; --details lists all\n", failures-most)
	}
}

// addResults writes a table for each principal and address. To save width, file names leave out dir.
func addResults(w io.Writer, results []reproduce.Result, dir string) {
	const resourceWidth, operationWidth = 26, 16
	sorted := make([]*reproduce.Result, len(results))
	for i := range results {
		sorted[i] = &results[i]
	}
	slices.SortStableFunc(sorted, func(a, b *reproduce.Result) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), a.From.Compare(b.From), cmp.Compare(a.Listener, b.Listener))
	})
	head := ""
	for _, r := range sorted {
		h := fmt.Sprintf("%s from %s", r.Principal, r.From)
		if r.Listener != "" {
			h += " on listener " + r.Listener
		}
		if h != head {
			head = h
			fmt.Fprintf(w, "\n%s\n", textfmt.Truncate(textfmt.Printable(h), cli.SummaryWidth))
			fmt.Fprintf(w, "  %-*s %-*s %-8s %-8s %s\n", resourceWidth, "RESOURCE", operationWidth, "OPERATION", "EXPECTED", "SEEN", "DECIDED BY")
		}
		rule := strings.TrimPrefix(r.DecidedBy(), dir)
		if r.Outcome == outcome.Skipped {
			rule = "not checked: " + r.Why
		}
		resource := textfmt.Pad(textfmt.Truncate(textfmt.Printable(r.Resource), resourceWidth), resourceWidth)
		line := fmt.Sprintf("%s %s %-*s %-8s %-8s %s", r.Outcome.Mark(), resource, operationWidth, r.Operation,
			r.Expected, cmp.Or(r.Seen, "–"), textfmt.Printable(rule))
		fmt.Fprintln(w, textfmt.Truncate(line, cli.SummaryWidth))
	}
}
