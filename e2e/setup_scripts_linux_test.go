package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestMissingToolsAreNamedAndStopOnlyCI(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	for _, name := range []string{"awk", "bash", "dirname", "go", "id"} {
		path, err := exec.LookPath(name)
		harness.Must(t, err)
		harness.Must(t, os.Symlink(path, filepath.Join(bin, name)))
	}
	for ci, want := range map[string]int{"": 0, "true": 1} {
		got := harness.Run(t, "", "env", "PATH="+bin, "CI="+ci, "../scripts/deps.sh")
		if got.Code != want || !strings.Contains(got.Stdout, "graphviz") {
			t.Errorf("deps.sh with CI=%s = %+v, want exit %d and the missing packages", ci, got, want)
		}
	}
}

func TestWithoutGotestsumAFailedTestIsShownAndRecorded(t *testing.T) {
	t.Parallel()
	harness.NeedIdleMachine(t)
	dir := t.TempDir()
	harness.WriteFile(t, dir, "go.mod", "module sample\n")
	harness.WriteFile(t, dir, "a_test.go", `package a; import "testing"; func TestA(t *testing.T) { t.Error("the cause") }`)
	got := harness.Run(t, "", "env", "CI=", "GOPROXY=off", "GOMODCACHE="+t.TempDir(), "TEST_RESULTS="+dir,
		"../scripts/gotest.sh", "-C", dir, "--", ".")
	if got.Code != 1 || !strings.Contains(got.Stdout, "the cause") {
		t.Errorf("gotest.sh = %+v, want exit 1 and the test's message", got)
	}
	events, _ := filepath.Glob(filepath.Join(dir, "*.json"))
	if len(events) != 1 || !strings.Contains(harness.ReadFile(t, events[0]), `"Action":"fail"`) {
		t.Errorf("files of events = %v, want one with the failure", events)
	}
}

func TestALongListOfFailuresIsCutWithoutAnError(t *testing.T) {
	t.Parallel()
	log := harness.WriteFile(t, t.TempDir(), "unit.log", strings.Repeat("--- FAIL: TestA (0.00s)\n", 100_000))
	if got := harness.Run(t, "", "../scripts/failures.sh", log); got.Code != 0 || strings.Count(got.Stdout, "\n") != 150 {
		t.Errorf("failures.sh = %+v, want exit 0 and 150 lines", got)
	}
}
