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
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// The most that the summary of a run has.
const (
	figuresShown = 12 // promises with their figures
	figuresEach  = 3  // figures of one promise
)

// printSummary prints what fits a screen: the suites, what was measured, what was broken, and the totals.
func printSummary(w io.Writer, r *report.Report) error {
	var text strings.Builder
	addSuites(&text, r)
	addFigures(&text, r)
	addLacking(&text, r)
	parts := []string{fmt.Sprintf("%d kept", r.Totals.Passed)}
	if r.Totals.Failed > 0 {
		parts = append(parts, fmt.Sprintf("%d BROKEN", r.Totals.Failed))
	}
	if r.Totals.Skipped > 0 {
		parts = append(parts, fmt.Sprintf("%d skipped", r.Totals.Skipped))
	}
	fmt.Fprintf(&text, "\n%d promises in %.0f s: %s (seed %d)\n", r.Totals.Specs, r.Seconds, strings.Join(parts, ", "), r.Seed)
	for _, p := range r.Problems {
		text.WriteString(p + "\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

func addSuites(text *strings.Builder, r *report.Report) {
	type sum struct {
		kept, broken, skipped int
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
			s.broken++
		case report.Skipped:
			s.skipped++
		}
	}
	rows := [][]string{{"SUITE", "KEPT", "BROKEN", "SKIPPED", "SECONDS"}}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		s := sums[name]
		rows = append(rows, []string{
			name, strconv.Itoa(s.kept), strconv.Itoa(s.broken), strconv.Itoa(s.skipped), strconv.FormatFloat(s.seconds, 'f', 1, 64),
		})
	}
	text.WriteByte('\n')
	cli.Columns(text, rows, 0)
}

// addLacking writes what the target does not have, and which clients this machine has not, and how many promises were skipped for that.
func addLacking(text *strings.Builder, r *report.Report) {
	for _, part := range []struct {
		lack    report.Lack
		heading string
	}{
		{report.LackTarget, "Skipped against this target:"},
		{report.LackClient, "Skipped on this machine:"},
	} {
		skipped := map[string]int{}
		for i := range r.Specs {
			if s := &r.Specs[i]; s.State == report.Skipped && s.Lacks == part.lack {
				skipped[s.Message]++
			}
		}
		if len(skipped) > 0 {
			text.WriteString("\n" + part.heading + "\n")
		}
		for _, why := range slices.Sorted(maps.Keys(skipped)) {
			text.WriteString("  " + cli.Shorten(fmt.Sprintf("%d: %s", skipped[why], why), cli.SummaryWidth-2) + "\n")
		}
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
		text.WriteString("  " + cli.Shorten(spec.Name, cli.SummaryWidth-2) + "\n")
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
	line := cli.Shorten(f.Name, max(width-len(value)-3, 1)) + ": " + value
	if f.Note != "" {
		line += " (" + f.Note + ")"
	}
	return cli.Shorten(line, width)
}

// printBroken ends the output of a run: where the report is, and then the broken promises again, whose lines may be far above by
// now, each with where to look.
func printBroken(w io.Writer, r *report.Report, folder string) error {
	var text strings.Builder
	if folder != "" {
		text.WriteString("report: " + filepath.Join(folder, report.HTMLFile) + "\n")
	}
	if r.Totals.Failed > 0 {
		text.WriteString("\nBroken:\n")
	}
	for i := range r.Specs {
		spec := &r.Specs[i]
		if spec.State != report.Failed {
			continue
		}
		message, _, _ := strings.Cut(spec.Message, "\n")
		text.WriteString("  " + cli.Shorten(spec.Suite+": "+spec.Name, cli.SummaryWidth-2) + "\n")
		text.WriteString("      " + cli.Shorten(message, cli.SummaryWidth-6) + "\n")
		if spec.Attempts > 1 {
			fmt.Fprintf(&text, "      broke at attempt %d\n", spec.Attempts)
		}
		if spec.Folder != "" {
			text.WriteString("      saved in " + filepath.Join(folder, spec.Folder) + "\n")
		}
		if spec.Lab != "" {
			fmt.Fprintf(&text, `      its lab still stands:
        brokerlab lab inspect %[1]s
        brokerlab lab exec %[1]s ops -- brokerlab connections list --bootstrap-server broker:9092
        brokerlab lab down %[1]s
`, spec.Lab)
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}
