//go:build linux

package run

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// The most that the summary of a run has.
const (
	figuresShown = 10 // specs with their figures
	figuresEach  = 3  // figures of one spec
	skippedNamed = 4  // skipped specs that are named; more are counted by reason
)

// printSummary prints what fits a screen: the suites, what was measured, what was broken, and the totals.
func printSummary(w io.Writer, r *report.Report) error {
	var text strings.Builder
	addSuites(&text, r)
	addFigures(&text, r)
	addUnchecked(&text, r)
	addSkipped(&text, r)
	parts := []string{fmt.Sprintf("%d passed", r.Totals.Passed)}
	inconclusive := r.CountInconclusive()
	if failed := r.Totals.Failed - inconclusive; failed > 0 {
		parts = append(parts, fmt.Sprintf("%d FAILED", failed))
	}
	if inconclusive > 0 {
		parts = append(parts, fmt.Sprintf("%d INCONCLUSIVE", inconclusive))
	}
	if r.Totals.Skipped > 0 {
		parts = append(parts, fmt.Sprintf("%d skipped", r.Totals.Skipped))
	}
	settings := fmt.Sprintf("seed %d", r.Seed)
	if r.Scaled() {
		settings += fmt.Sprintf(", scale %g", r.Scale)
	}
	fmt.Fprintf(&text, "\n%s in %.0f s: %s (%s)\n", textfmt.Plural(r.Totals.Specs, "spec"), r.Seconds, strings.Join(parts, ", "), settings)
	for _, note := range r.Notes {
		text.WriteString(textfmt.Wrap(note, "", "", cli.SummaryWidth) + "\n")
	}
	for _, p := range r.Problems {
		text.WriteString(p + "\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

func addSuites(text *strings.Builder, r *report.Report) {
	type sum struct {
		kept, broken, skipped int
		inconclusive          int
		seconds               float64
	}
	sums := map[string]*sum{}
	for i := range r.Specs {
		spec := &r.Specs[i]
		s := sums[spec.Suite]
		if s == nil {
			s = &sum{}
			sums[spec.Suite] = s
		}
		s.seconds += spec.Seconds
		switch spec.State {
		case report.Passed:
			s.kept++
		case report.Failed:
			if spec.Inconclusive {
				s.inconclusive++
			} else {
				s.broken++
			}
		case report.Skipped:
			s.skipped++
		}
	}
	if len(sums) == len(r.Specs) {
		return // one spec per suite: the table would repeat the progress lines
	}
	rows := [][]string{{"SUITE", "PASSED", "FAILED", "INCONCLUSIVE", "SKIPPED", "SECONDS"}}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		s := sums[name]
		rows = append(rows, []string{
			name, strconv.Itoa(s.kept), strconv.Itoa(s.broken), strconv.Itoa(s.inconclusive), strconv.Itoa(s.skipped),
			strconv.FormatFloat(s.seconds, 'f', 1, 64),
		})
	}
	if r.CountInconclusive() == 0 {
		column := slices.Index(rows[0], "INCONCLUSIVE")
		for i := range rows {
			rows[i] = slices.Delete(rows[i], column, column+1)
		}
	}
	text.WriteByte('\n')
	textfmt.Columns(text, rows, 0)
}

// addUnchecked writes what passed specs could not check.
func addUnchecked(text *strings.Builder, r *report.Report) {
	specs := map[string]int{}
	for i := range r.Specs {
		if s := &r.Specs[i]; s.State == report.Passed {
			for _, what := range s.Unchecked {
				specs[what]++
			}
		}
	}
	for _, what := range slices.Sorted(maps.Keys(specs)) {
		text.WriteString(textfmt.Wrap("Not checked in "+textfmt.Plural(specs[what], "passed spec")+": "+what, "", "      ", cli.SummaryWidth) + "\n")
	}
}

// addSkipped writes why specs were skipped.
func addSkipped(text *strings.Builder, r *report.Report) {
	names := map[string][]string{} // by reason
	for i := range r.Specs {
		if s := &r.Specs[i]; s.State == report.Skipped {
			why, _, _ := strings.Cut(s.Message, "\n")
			names[why] = append(names[why], s.Name)
		}
	}
	if len(names) > 0 {
		text.WriteString("\nSkipped:\n")
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		if r.Totals.Skipped > skippedNamed {
			text.WriteString(textfmt.Wrap(textfmt.Plural(len(names[why]), "spec")+": "+why, "  ", "      ", cli.SummaryWidth) + "\n")
			continue
		}
		for _, name := range names[why] {
			text.WriteString(textfmt.Truncate("  "+name, cli.SummaryWidth) + "\n")
		}
		text.WriteString(textfmt.Wrap(why, "      ", "      ", cli.SummaryWidth) + "\n")
	}
}

// addFigures writes what promises measured, each below its name.
func addFigures(text *strings.Builder, r *report.Report) {
	shown := 0
	for i := range r.Specs {
		spec := &r.Specs[i]
		if len(spec.Figures) == 0 || spec.State != report.Passed || shown == figuresShown {
			continue
		}
		shown++
		if shown == 1 {
			text.WriteString("\nMeasured (more in the report):\n")
		}
		text.WriteString("  " + textfmt.Truncate(spec.Name, cli.SummaryWidth-2) + "\n")
		for _, f := range spec.Figures[:min(len(spec.Figures), figuresEach)] {
			text.WriteString("      " + figureLine(f, cli.SummaryWidth-6) + "\n")
		}
	}
}

// figureLine fits a figure into width columns at the cost of its words, never of its number.
func figureLine(f report.Figure, width int) string {
	number := fmt.Sprintf("%.4g", f.Value)
	if strings.Contains(number, "e+") {
		number = fmt.Sprintf("%.0f", f.Value)
	}
	value := strings.TrimSpace(number + " " + f.Unit)
	line := textfmt.Truncate(f.Name, max(width-len(value)-3, 1)) + ": " + value
	if f.Note != "" {
		line += " (" + f.Note + ")"
	}
	return textfmt.Truncate(line, width)
}

// printBroken ends the output of a run: where the report is, and then the broken promises again, whose lines may be far above by
// now, each with where to look.
func printBroken(w io.Writer, r *report.Report, folder string) error {
	var text strings.Builder
	if folder != "" {
		text.WriteString("report: " + filepath.Join(folder, report.HTMLFile) + "\n")
	}
	addBroken(&text, "\nInconclusive:\n", r, folder, func(s *report.Spec) bool { return s.Inconclusive })
	addBroken(&text, "\nFailed:\n", r, folder, func(s *report.Spec) bool { return s.State == report.Failed && !s.Inconclusive })
	_, err := io.WriteString(w, text.String())
	return err
}

// addBroken writes the selected specs below a heading, if there are any.
func addBroken(text *strings.Builder, heading string, r *report.Report, folder string, selected func(*report.Spec) bool) {
	for i := range r.Specs {
		spec := &r.Specs[i]
		if !selected(spec) {
			continue
		}
		text.WriteString(heading)
		heading = ""
		message, _, _ := strings.Cut(spec.Message, "\n")
		text.WriteString("  " + textfmt.Truncate(spec.Suite+": "+spec.Name, cli.SummaryWidth-2) + "\n")
		if !spec.Inconclusive { // otherwise it ends with the next step
			message = textfmt.Truncate(message, cli.SummaryWidth-6)
		}
		text.WriteString(textfmt.Wrap(message, "      ", "      ", cli.SummaryWidth) + "\n")
		if spec.Attempts > 1 {
			fmt.Fprintf(text, "      failed at attempt %d\n", spec.Attempts)
		}
		if spec.Folder != "" {
			text.WriteString("      evidence: " + filepath.Join(folder, spec.Folder) + "\n")
		}
		if spec.Rerun != "" {
			text.WriteString("      run it again:\n        " + spec.Rerun + "\n") // not wrapped, so that it can be pasted
		}
		if spec.Lab != "" {
			fmt.Fprintf(text, `      the lab is still running:
        %[2]sbrokerlab lab inspect %[1]s
        %[2]sbrokerlab lab exec %[1]s ops -- brokerlab connections list --bootstrap-server broker:9092
        %[2]sbrokerlab lab down %[1]s
`, spec.Lab, cli.Sudo())
		}
	}
}
