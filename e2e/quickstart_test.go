package e2e

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

//nolint:paralleltest // its labs have the same names as those of the guides
func TestTheQuickstartLabComesUpAndIsRemovedCompletely(t *testing.T) {
	harness.NeedRoot(t)
	lab := "../examples/quickstart.yaml"
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "validate", lab)
	t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", lab) })
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "up", lab)
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "up", lab) // a second up changes nothing
	if out := harness.MustRun(t, "", harness.BinaryPath(t), "lab", "inspect", lab, "--format", "json"); !json.Valid([]byte(out)) {
		t.Errorf("inspect --format json is not JSON:\n%s", out)
	}
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "down", lab)
	if left, err := filepath.Glob("/run/brokerlab/quickstart*"); err != nil || len(left) > 0 {
		t.Errorf("after down: %v, %v; want nothing left", left, err)
	}
	if mounts := harness.ReadFile(t, "/proc/mounts"); strings.Contains(mounts, "brokerlab/quickstart") {
		t.Errorf("after down, mounts are left:\n%s", mounts)
	}
}
