package harness

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// RunLong runs the binary under test until it exits. Its timeout of ten minutes allows for starting Apache Kafka on a
// busy machine.
func RunLong(t *testing.T, args ...string) *Process {
	t.Helper()
	return RunLongIn(t, "", args...)
}

// RunLongIn is like RunLong, with dir as the working directory.
func RunLongIn(t *testing.T, dir string, args ...string) *Process {
	t.Helper()
	p := StartIn(t, dir, args...)
	select {
	case <-p.Done:
	case <-time.After(10 * time.Minute):
		t.Fatalf("brokerlab %s has not ended:\n%s", args[0], p.LogTail())
	}
	return p
}

// Process is a command that runs in the background during a test.
type Process struct {
	Cmd  *exec.Cmd
	Log  *kit.Log
	Done chan struct{}
}

// Start starts the binary under test in the background, and stops it when the test ends.
func Start(t *testing.T, args ...string) *Process {
	t.Helper()
	return StartIn(t, "", args...)
}

// StartIn is like Start, with dir as the working directory.
func StartIn(t *testing.T, dir string, args ...string) *Process {
	t.Helper()
	p := &Process{Cmd: exec.Command(BinaryPath(t), args...), Log: &kit.Log{}, Done: make(chan struct{})}
	p.Cmd.Dir = dir
	p.Cmd.Stdout, p.Cmd.Stderr = p.Log, p.Log
	if err := p.Cmd.Start(); err != nil {
		t.Fatalf("start brokerlab %s: %v", args[0], err)
	}
	go func() {
		_ = p.Cmd.Wait()
		close(p.Done)
	}()
	t.Cleanup(func() {
		p.Stop(t, syscall.SIGTERM)
		if t.Failed() {
			t.Logf("the last that brokerlab %s said:\n%s", args[0], p.LogTail())
		}
	})
	return p
}

// LogTail returns the last lines of the process's output.
func (p *Process) LogTail() string { return kit.LastLines(p.Log.String(), kit.LogTailLines) }

// Stop sends sig and waits for the process to exit, unless it has exited already. After two minutes it kills the
// process and fails t.
func (p *Process) Stop(t *testing.T, sig syscall.Signal) {
	t.Helper()
	select {
	case <-p.Done:
		return
	default:
	}
	if err := p.Cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("signal %v: %v", sig, err)
	}
	select {
	case <-p.Done:
	case <-time.After(2 * time.Minute):
		_ = p.Cmd.Process.Kill()
		t.Errorf("brokerlab did not end within two minutes of %v", sig)
	}
}

// Background starts cmd, and returns a function that kills it. The end of the test calls that too.
func Background(t *testing.T, cmd *exec.Cmd) (kill func()) {
	t.Helper()
	Must(t, cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	t.Cleanup(kill)
	return kill
}
