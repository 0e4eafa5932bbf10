package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const testsToSelect = `package selected

import "testing"

func TestPasses(t *testing.T) { t.Run("case", func(*testing.T) {}) }

func TestFails(t *testing.T) { t.Fail() }

func TestSkips(t *testing.T) { t.Skip("no server") }

func TestItsCaseIsSkipped(t *testing.T) { t.Run("case", TestSkips) }
`

func TestASelectionPassesOnlyIfATestPassed(t *testing.T) {
	harness.NeedIdleMachine(t)
	t.Parallel()
	script, err := filepath.Abs("../scripts/test-selected.sh")
	harness.Must(t, err)
	dir := t.TempDir()
	harness.WriteFile(t, dir, "go.mod", "module selected\n\ngo 1.22\n")
	harness.WriteFile(t, dir, "selected_test.go", testsToSelect)
	statuses := map[string]int{
		"Passes/case":      0,
		"Passes|Skips":     0,
		"Fails":            1,
		"Misspelt":         2,
		"Passes/misspelt":  2,
		"Skips":            2,
		"ItsCaseIsSkipped": 2,
	}
	for pattern, want := range statuses {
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
