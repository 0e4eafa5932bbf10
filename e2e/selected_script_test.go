package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"
)

const passingAndFailingTests = `package selected

import "testing"

func TestPasses(t *testing.T) { t.Run("case", func(*testing.T) {}) }

func TestFails(t *testing.T) { t.Fail() }
`

func TestASelectionOfNoTestDoesNotPass(t *testing.T) {
	t.Parallel()
	script, err := filepath.Abs("../scripts/test-selected.sh")
	must(t, err)
	dir := t.TempDir()
	writeFile(t, dir, "go.mod", "module selected\n\ngo 1.22\n")
	writeFile(t, dir, "selected_test.go", passingAndFailingTests)
	for pattern, want := range map[string]int{"Passes/case": 0, "Fails": 1, "Misspelt": 2, "Passes/misspelt": 2} {
		for _, verbose := range []string{"-v=false", "-v"} {
			cmd := exec.CommandContext(t.Context(), script, "-count=1", "-run", pattern, ".", verbose)
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			if got := cmd.ProcessState.ExitCode(); got != want {
				t.Errorf("test-selected.sh -run %s %s = exit %d (%v), want %d\n%s", pattern, verbose, got, err, want, out)
			}
		}
	}
}
