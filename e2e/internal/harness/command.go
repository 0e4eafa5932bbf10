package harness

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Result holds the output and exit status of a finished command.
type Result struct {
	Stdout, Stderr string
	Code           int
}

// Run runs a command until it exits, and kills it after kit.Timeout. It fails t if the command cannot be run at all,
// but not for a nonzero exit status.
func Run(t *testing.T, stdin, name string, args ...string) Result {
	t.Helper()
	// Ignore the cancellation of the test's context, because cleanups run commands after it has been cancelled.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), kit.Timeout)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	err := cmd.Run()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		t.Fatalf("run %s: %v", name, err)
	}
	return Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: cmd.ProcessState.ExitCode()}
}

// Brokerlab runs the binary under test until it exits.
func Brokerlab(t *testing.T, args ...string) Result {
	t.Helper()
	return Run(t, "", BinaryPath(t), args...)
}

// BrokerlabWith is like Brokerlab, with more environment variables in the form NAME=VALUE.
func BrokerlabWith(t *testing.T, env []string, args ...string) Result {
	t.Helper()
	return Run(t, "", "env", slices.Concat(env, []string{BinaryPath(t)}, args)...)
}

// BinaryPath returns the path of the brokerlab under test, and fails t if it cannot be built.
func BinaryPath(t *testing.T) string {
	t.Helper()
	return kit.Binary(t)
}

// MustRun is like Run, but fails t unless the exit status is 0. It returns the standard output.
func MustRun(t *testing.T, stdin, name string, args ...string) string {
	t.Helper()
	r := Run(t, stdin, name, args...)
	if r.Code != 0 {
		t.Fatalf("%s %s: exit %d\n%s%s", name, strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// HelpSection returns the section of a --help text that has the given heading.
func HelpSection(help, name string) string {
	_, rest, _ := strings.Cut(help, "\n"+name+":\n")
	text, _, _ := strings.Cut(rest, "\n\n")
	return text
}

// Expect fails t unless the command exited with code and printed all of texts, on either stream.
func (r Result) Expect(t *testing.T, code int, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(r.Stdout+r.Stderr, text) {
			t.Errorf("said %q and %q, want %q", r.Stdout, r.Stderr, text)
		}
	}
	if r.Code != code {
		t.Errorf("exit %d, want %d\n%s%s", r.Code, code, r.Stdout, r.Stderr)
	}
}
