package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestEveryExampleLabIsValid(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../examples/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("examples = %v, %v", files, err)
	}
	for _, f := range files {
		harness.MustRun(t, "", harness.BinaryPath(t), "lab", "validate", f)
	}
}

func TestValidateReportsEachErrorInALabFileWithItsLine(t *testing.T) {
	t.Parallel()
	f := harness.WriteFile(t, t.TempDir(), "bad.yaml", "name: bad\nnodes:\n  b:\n    kind: brokr\nsubnets:\n  office:\n    cidr: 10.1.0.5/24\n")
	r := harness.Brokerlab(t, "lab", "validate", f)
	if r.Code == 0 {
		t.Fatal("a bad lab file is valid")
	}
	for _, want := range []string{"bad.yaml:4", "brokr", "bad.yaml:7", "10.1.0.5/24", "10.1.0.0/24"} {
		if !strings.Contains(r.Stderr+r.Stdout, want) {
			t.Errorf("lacks %q:\n%s%s", want, r.Stdout, r.Stderr)
		}
	}
	if _, err := os.Stat("/run/brokerlab/bad"); err == nil {
		t.Error("validate left /run/brokerlab/bad")
	}
}
