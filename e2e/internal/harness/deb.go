package harness

import (
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// BuildPackage packages the binary under test in a format of scripts/package.sh, and returns the file. It skips
// the test unless go test has -run.
func BuildPackage(t *testing.T, format string) string {
	t.Helper()
	NeedIdleMachine(t) // with a cold build cache, compiling nfpm takes minutes
	if _, err := exec.LookPath("dpkg-deb"); err != nil && format == "deb" {
		t.Skip("missing dependency: dpkg-deb")
	}
	var problems strings.Builder
	cmd := exec.CommandContext(t.Context(), inRepository("scripts/package.sh"), t.TempDir(), BinaryPath(t), format) // no timeout: it may compile nfpm
	cmd.Stderr = &problems
	file, err := cmd.Output()
	if err != nil {
		t.Fatalf("package.sh %s: %v\n%s", format, err, &problems)
	}
	return strings.TrimSpace(string(file))
}

// debPackage is the content of the .deb once a test has built it, because its compression is slow.
var debPackage struct {
	sync.Mutex
	content string
}

// debContent returns the content of the .deb. The first caller builds it, while the others wait.
func debContent(t *testing.T) string {
	t.Helper()
	debPackage.Lock()
	defer debPackage.Unlock()
	if debPackage.content == "" {
		debPackage.content = ReadFile(t, BuildPackage(t, "deb"))
	}
	return debPackage.content
}

// PackagedBinary unpacks the .deb of the binary under test outside the checkout, and returns its brokerlab. Every user can run it.
func PackagedBinary(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	MustRun(t, debContent(t), "dpkg-deb", "--extract", "-", root)
	MustRun(t, "", "chmod", "755", root, filepath.Dir(root))
	return filepath.Join(root, "usr", "bin", "brokerlab")
}
