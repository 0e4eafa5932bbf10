package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const testsToSelect = `package selected

import "testing"

func TestPasses(t *testing.T) { t.Run("case", func(*testing.T) {}) }

func TestFails(t *testing.T) { t.Fail() }

func TestSkips(t *testing.T) { t.Skip("no server") }

func TestItsCaseIsSkipped(t *testing.T) { t.Run("case", TestSkips) }
`

func TestASelectionPassesOnlyIfATestPassed(t *testing.T) {
	needIdleMachine(t)
	t.Parallel()
	script, err := filepath.Abs("../scripts/test-selected.sh")
	must(t, err)
	dir := t.TempDir()
	writeFile(t, dir, "go.mod", "module selected\n\ngo 1.22\n")
	writeFile(t, dir, "selected_test.go", testsToSelect)
	statuses := map[string]int{
		"-run Passes/case -v":        0,
		"-run Passes|Skips -v=false": 0,
		"-run Fails":                 1,
		"-run Misspelt":              2,
		"-run Passes/misspelt -v":    2,
		"-run Skips -v":              2,
		"-run ItsCaseIsSkipped":      2,
	}
	for arguments, want := range statuses {
		cmd := exec.CommandContext(t.Context(), script, strings.Fields(arguments+" .")...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if got := cmd.ProcessState.ExitCode(); got != want {
			t.Errorf("test-selected.sh %s = exit %d (%v), want %d\n%s", arguments, got, err, want, out)
		}
	}
}
