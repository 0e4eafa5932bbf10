package run

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/suites"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
)

const moduleRoot = "../../../.."

// statementRow is a row of a table of statements in docs/kips.md.
type statementRow struct {
	statement string
	state     string
	packages  []string
	specs     []string // texts for --focus
	tests     []string // each as DIRECTORY.TestName
}

func TestTheKIPsPageCitesExactlyTheSpecsOfEachKIP(t *testing.T) {
	for _, label := range kip.Labels() {
		labelled, err := suites.List(suites.Options{Suites: []string{label}})
		if err != nil {
			t.Fatal(err)
		}
		var fragments []string
		for _, row := range statementRows(t, label) {
			fragments = append(fragments, row.specs...)
		}
		uncited := slices.Clone(labelled)
		for _, fragment := range fragments {
			lacksFragment := func(s suites.Promise) bool { return !strings.Contains(s.Name, fragment) }
			specs := slices.DeleteFunc(slices.Clone(labelled), lacksFragment)
			if len(specs) != 1 {
				t.Errorf("%d specs of %s have %q in their name, want 1", len(specs), label, fragment)
				continue
			}
			if strings.ContainsAny(fragment, `'"$!\`) {
				t.Errorf("%s: %q cannot be pasted between a shell's quotes", label, fragment)
			}
			uncited = slices.DeleteFunc(uncited, func(s suites.Promise) bool { return s.Name == specs[0].Name })
		}
		for _, spec := range uncited {
			t.Errorf("%q has the label %s, but no row cites it", spec.Name, label)
		}
	}
}

func TestTheKIPsPageNamesOnlyPackagesAndTestsThatExist(t *testing.T) {
	for _, row := range statementRows(t, kip.Labels()...) {
		for _, dir := range row.packages {
			if len(moduleFiles(t, dir, "*.go")) == 0 {
				t.Errorf("%q: the package %s does not exist", row.statement, dir)
			}
		}
		for _, test := range row.tests {
			dir, name, _ := strings.Cut(test, ".")
			declaresTest := func(path string) bool { return strings.Contains(readText(t, path), "\nfunc "+name+"(") }
			if !slices.ContainsFunc(moduleFiles(t, dir, "*_test.go"), declaresTest) {
				t.Errorf("%q: the test %s does not exist", row.statement, test)
			}
		}
	}
}

func TestTheKIPsPageHasEvidenceForEachImplementedStatement(t *testing.T) {
	validState := regexp.MustCompile(`^(holds$|holds[.,] |\*\*(differs|not applicable)\*\*: \S)`)
	for _, row := range statementRows(t, kip.Labels()...) {
		if !validState.MatchString(row.state) {
			t.Errorf("%q: state = %q, want a match of %s", row.statement, row.state, validState)
		}
		isImplemented := !strings.HasPrefix(row.state, "**not applicable**: the KIP itself rejects")
		hasEvidence := len(row.packages) > 0 && len(row.specs)+len(row.tests) > 0
		if isImplemented && !hasEvidence {
			t.Errorf("%q: want a package, and a spec or test", row.statement)
		}
	}
}

// statementRows returns the rows in the sections of the given KIPs. Every table in such a section must have the four
// columns of a table of statements.
func statementRows(t *testing.T, labels ...string) []statementRow {
	t.Helper()
	page := readText(t, filepath.Join(moduleRoot, "docs", "kips.md"))
	var rows []statementRow
	for _, label := range labels {
		_, section, found := strings.Cut(page, "\n## "+strings.ToUpper(label)+": ")
		if !found {
			t.Fatalf("docs/kips.md has no heading for %s", label)
		}
		section, _, _ = strings.Cut(section, "\n## ")
		for line := range strings.Lines(section) {
			isHeader := strings.HasPrefix(line, "|---") || strings.HasPrefix(line, "| statement |")
			if strings.HasPrefix(line, "|") && !isHeader {
				rows = append(rows, parseStatementRow(t, line))
			}
		}
	}
	return rows
}

func parseStatementRow(t *testing.T, line string) statementRow {
	t.Helper()
	cells := strings.Split(strings.Trim(line, "| \n"), " | ")
	if len(cells) != 4 {
		t.Fatalf("the row %q has %d cells, want 4", line, len(cells))
	}
	row := statementRow{statement: cells[0], state: cells[1], packages: codeSpans(cells[2])}
	for _, name := range codeSpans(cells[3]) {
		if strings.Contains(name, ".Test") {
			row.tests = append(row.tests, name)
		} else {
			row.specs = append(row.specs, name)
		}
	}
	return row
}

// codeSpans returns the texts between backticks.
func codeSpans(markdown string) []string {
	var spans []string
	for i, part := range strings.Split(markdown, "`") {
		if i%2 == 1 {
			spans = append(spans, part)
		}
	}
	return spans
}

func moduleFiles(t *testing.T, dir, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(moduleRoot, dir, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
