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

func TestAnOlderMavenOrNodeIsNamed(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	for _, name := range []string{"awk", "bash", "dirname", "go", "id"} { // without apt-get, deps.sh installs nothing
		path, err := exec.LookPath(name)
		harness.Must(t, err)
		harness.Must(t, os.Symlink(path, filepath.Join(bin, name)))
	}
	for _, c := range []struct {
		maven, node string
		isOlder     bool
	}{{"3.9.11", "v24.11.0", true}, {"3.10.0", "v26.0.0", false}, {"4.0.0", "v100.1.0", false}} {
		for program, version := range map[string]string{"mvn": "Apache Maven " + c.maven, "node": c.node, "npm": "11.0.0"} {
			harness.Must(t, os.Chmod(harness.WriteFile(t, bin, program, "#!/bin/sh\necho "+version), 0o700))
		}
		got := harness.Run(t, "", "env", "PATH="+bin, "CI=", "../scripts/deps.sh")
		if got.Code != 0 || strings.Contains(got.Stdout, c.maven) != c.isOlder || strings.Contains(got.Stdout, c.node) != c.isOlder {
			t.Errorf("deps.sh with %+v = %+v, want exit 0, and the versions only if they are older", c, got)
		}
	}
}

func TestAToolIsInstalledOnlyWithItsChecksum(t *testing.T) {
	t.Parallel()
	harness.NeedProgram(t, "curl")
	mirror, prefix := t.TempDir(), t.TempDir()
	harness.MustRun(t, "", "bash", "-ec", `mkdir "$0/latest-v26.x"; cd "$0/latest-v26.x"
		for name in node-v26.1.0-linux-{x64,arm64}; do
			mkdir -p $name/bin; echo $name | tee $name/bin/node >$name/bin/npm; tar -czf $name.tar.gz $name
		done
		sha256sum *.tar.gz >SHASUMS256.txt`, mirror)
	install := func(prefix string) int {
		return harness.Run(t, "", "env", "NODEJS_ORG_MIRROR=file://"+mirror, "../scripts/install-tool.sh", "node", prefix).Code
	}
	if code := install(prefix); code != 0 || !strings.HasPrefix(harness.ReadFile(t, filepath.Join(prefix, "bin", "npm")), "node-v26.1.0") {
		t.Errorf("install-tool.sh node = exit %d, want 0 and a link to npm", code)
	}
	harness.MustRun(t, "", "bash", "-ec", `for file in "$0"/*/*.tar.gz; do echo >>"$file"; done`, mirror)
	prefix = t.TempDir()
	code := install(prefix)
	if files, _ := os.ReadDir(prefix); code != 2 || len(files) > 0 {
		t.Errorf("install-tool.sh node with a damaged archive = exit %d and %v, want 2 and no files", code, files)
	}
}
