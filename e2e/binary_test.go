package e2e

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := errors.Join(setParallelism(), setSharedEnvironment()); err != nil {
		panic(err)
	}
	// Under nohup or in the background these signals are ignored, and the programs that tests start would inherit that.
	// Installing a handler prevents it, because handlers are not inherited.
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	os.Exit(m.Run())
}

// result holds the output and exit status of a finished command.
type result struct {
	stdout, stderr string
	code           int
}

// run runs a command until it exits, and kills it after kit.Timeout. It fails t if the command cannot be run at all,
// but not for a nonzero exit status.
func run(t *testing.T, stdin, name string, args ...string) result {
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
	return result{stdout: stdout.String(), stderr: stderr.String(), code: cmd.ProcessState.ExitCode()}
}

// brokerlab runs the binary under test until it exits.
func brokerlab(t *testing.T, args ...string) result {
	t.Helper()
	return run(t, "", binaryPath(t), args...)
}

// brokerlabWith is like brokerlab, with more environment variables in the form NAME=VALUE.
func brokerlabWith(t *testing.T, env []string, args ...string) result {
	t.Helper()
	return run(t, "", "env", slices.Concat(env, []string{binaryPath(t)}, args)...)
}

// binaryPath returns the path of the brokerlab under test, and fails t if it cannot be built.
func binaryPath(t *testing.T) string {
	t.Helper()
	return kit.Binary(t)
}

// mustRun is like run, but fails t unless the exit status is 0. It returns the standard output.
func mustRun(t *testing.T, stdin, name string, args ...string) string {
	t.Helper()
	r := run(t, stdin, name, args...)
	if r.code != 0 {
		t.Fatalf("%s %s: exit %d\n%s%s", name, strings.Join(args, " "), r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// process is a command that runs in the background during a test.
type process struct {
	cmd  *exec.Cmd
	log  *kit.Log
	done chan struct{}
}

// start starts the binary under test in the background, and stops it when the test ends.
func start(t *testing.T, args ...string) *process {
	t.Helper()
	return startIn(t, "", args...)
}

// startIn is like start, with dir as the working directory.
func startIn(t *testing.T, dir string, args ...string) *process {
	t.Helper()
	p := &process{cmd: exec.Command(binaryPath(t), args...), log: &kit.Log{}, done: make(chan struct{})}
	p.cmd.Dir = dir
	p.cmd.Stdout, p.cmd.Stderr = p.log, p.log
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("start brokerlab %s: %v", args[0], err)
	}
	go func() {
		_ = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.stop(t, syscall.SIGTERM)
		if t.Failed() {
			t.Logf("the last that brokerlab %s said:\n%s", args[0], p.logTail())
		}
	})
	return p
}

// logTail returns the last lines of the process's output.
func (p *process) logTail() string { return kit.LastLines(p.log.String(), kit.LogTailLines) }

// stop sends sig and waits for the process to exit, unless it has exited already. After two minutes it kills the
// process and fails t.
func (p *process) stop(t *testing.T, sig syscall.Signal) {
	t.Helper()
	select {
	case <-p.done:
		return
	default:
	}
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("signal %v: %v", sig, err)
	}
	select {
	case <-p.done:
	case <-time.After(2 * time.Minute):
		_ = p.cmd.Process.Kill()
		t.Errorf("brokerlab did not end within two minutes of %v", sig)
	}
}

// writeFile writes text to the file name in dir, and returns its path.
func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	p := filepath.Join(dir, name)
	if err := os.WriteFile(p, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}

// needKcat skips t if kcat is not installed.
func needKcat(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("missing dependency: kcat is not installed: make deps installs it")
	}
}

// needRoot skips t unless the tests run as root.
func needRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: it makes network namespaces")
	}
}
