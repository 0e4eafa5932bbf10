package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// The examples are run without sudo, since the test is root already.
//
//nolint:paralleltest // its labs have the same names as those of the guides
func TestTheHelpExamplesOfLabWorkInAnEmptyDirectory(t *testing.T) {
	harness.NeedRoot(t)
	harness.NeedKcat(t)
	bin := t.TempDir()
	if err := os.Symlink(harness.BinaryPath(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		harness.Brokerlab(t, "lab", "down", "one-broker")
		harness.Brokerlab(t, "lab", "down", "wan")
	})
	helps := []string{harness.MustRun(t, "", harness.BinaryPath(t), "lab", "--help")}
	for _, m := range regexp.MustCompile(`(?m)^ {2}([a-z]+) `).FindAllStringSubmatch(harness.HelpSection(helps[0], "Available Commands"), -1) {
		helps = append(helps, harness.MustRun(t, "", harness.BinaryPath(t), "lab", m[1], "--help"))
	}
	if len(helps) < 15 {
		t.Fatalf("found %d commands in\n%s", len(helps), helps[0])
	}
	for _, help := range helps {
		examples := harness.HelpSection(help, "Examples")
		ctx, cancel := context.WithTimeout(t.Context(), kit.Timeout)
		shell := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", "sudo() { \"$@\"; }\n"+examples)
		shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
		if out, err := shell.CombinedOutput(); err != nil || examples == "" {
			t.Errorf("the examples of\n%s\n= %v: %s", help, err, kit.LastLines(string(out), kit.LogTailLines))
		}
		cancel()
	}
}
