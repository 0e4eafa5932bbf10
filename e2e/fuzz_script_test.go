package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const targetWithFiveSeeds = `package seeded

import "testing"

func FuzzSeeded(f *testing.F) {
	for i := range 5 {
		f.Add(i)
	}
	f.Fuzz(func(*testing.T, int) {})
}
`

func TestAFuzzRunThatTriedNoNewInputFails(t *testing.T) {
	harness.NeedIdleMachine(t) // with a cold build cache, instrumenting the standard library takes minutes
	t.Parallel()
	script, err := filepath.Abs("../scripts/fuzz.sh")
	harness.Must(t, err)
	dir := t.TempDir()
	harness.WriteFile(t, dir, "go.mod", "module seeded\n\ngo 1.22\n")
	harness.WriteFile(t, dir, "seeded_test.go", targetWithFiveSeeds)
	for inputs, passes := range map[string]bool{"3x": false, "5x": false, "50x": true} {
		cmd := exec.CommandContext(t.Context(), script, inputs)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); (err == nil) != passes {
			t.Errorf("fuzz.sh %s = %v, want success: %t\n%s", inputs, err, passes, out)
		}
	}
}
