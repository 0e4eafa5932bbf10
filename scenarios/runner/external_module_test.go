package runner_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// examples/own-suites is a separate module, like the suites of a user who does not work in this repository.
func TestSuiteInAnotherModuleCompilesAndRuns(t *testing.T) {
	testenv.Long(t, "it compiles the suites again, in another module")
	g := NewWithT(t)
	root, err := filepath.Abs("../..")
	g.Expect(err).NotTo(HaveOccurred())
	dir, reports := t.TempDir(), t.TempDir()
	g.Expect(os.CopyFS(dir, os.DirFS(filepath.Join(root, "examples", "own-suites")))).To(Succeed())
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600)).To(Succeed())
	run := func(args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = dir
		// To complete go.mod, the go command reads go.mod files that a build of this repository never needs. It may
		// have to download them.
		cmd.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod", "GOWORK=off", "BROKERLAB_SCALE=0.2", "BROKERLAB_REPORT_DIR="+reports)
		out, runErr := cmd.CombinedOutput()
		g.Expect(runErr).NotTo(HaveOccurred(), "go %v\n%s", args, out)
	}
	run("mod", "edit", "-replace", "github.com/brokerlab/brokerlab="+root)
	run("vet", ".")
	if testing.Short() {
		t.Skip("it compiles a module")
	}
	testenv.NeedRoot(t)
	run("test", "-count=1", ".")
	for _, name := range []string{report.HTMLFile, report.JSONFile, report.JUnitFile} {
		_, err = os.Stat(filepath.Join(reports, name))
		g.Expect(err).NotTo(HaveOccurred())
	}
}
