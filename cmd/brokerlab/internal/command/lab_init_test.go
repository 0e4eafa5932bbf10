package command

import (
	"os"
	"strings"
	"testing"
)

func TestLabInitWritesAnExampleAndKeepsEditedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	want := func(code int, text string, args ...string) {
		t.Helper()
		got, stdout, stderr := commandLine(t, "", append([]string{"lab"}, args...)...)
		if got != code || !strings.Contains(stdout+stderr, text) {
			t.Errorf("lab %v = %d, %s%s, want %d and %q", args, got, stdout, stderr, code, text)
		}
	}
	want(0, "\nload-balancer ", "init", "--list")
	want(0, `"load-balancer.cfg"`, "init", "--list", "--format", "json")
	want(2, "want one of dual-stack, ", "init", "--example", "nope")
	want(2, "--example NAME", "init")
	want(2, "--output", "init", "--example", "nat", "-o", "mine.yaml")
	want(0, "wrote load-balancer.cfg\n\nTry it, as root:\n  brokerlab lab up load-balancer.yaml\n", "init", "--example", "load-balancer")
	want(0, "Try it:\n  brokerlab acls lint ", "init", "--example", "acls")
	want(0, "\n  ./push_config.py ", "init", "--example", "push_config")
	want(2, "--output .: is a directory", "init", "--from-acls", "none", "--properties", "none", "-o", ".")
	want(0, "2 nodes", "validate", "load-balancer.yaml")
	want(0, "wrote nat.yaml\nlab.schema.json is up to date\n", "init", "--example", "nat")

	if err := os.Remove("load-balancer.yaml"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("load-balancer.cfg", []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	want(2, "load-balancer.cfg already exists", "init", "--example", "load-balancer")
	kept, _ := os.ReadFile("load-balancer.cfg")
	if _, err := os.Stat("load-balancer.yaml"); err == nil || string(kept) != "mine" {
		t.Errorf("after the refusal: stat of the lab file = %v, config = %q, want nothing written", err, kept)
	}
	want(0, "wrote load-balancer.cfg", "init", "--example", "load-balancer", "--force")
}

func TestLabInitChecksItsOutputBeforeItReadsACLs(t *testing.T) {
	t.Chdir(t.TempDir())
	code, _, stderr := commandLine(t, "", "lab", "init", "--from-acls", "none", "--properties", "none", "-o", "missing/lab.yaml")
	if code != 2 || !strings.Contains(stderr, "the directory missing does not exist") {
		t.Errorf("lab init = %d, %s, want 2 and the directory", code, stderr)
	}
}
