package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Under the descriptor limit lowLimit, a broker has room for RoomAtLowLimit clients.
const (
	lowLimit       = 512
	RoomAtLowLimit = 348
)

// StartWithLowLimit starts a scenario under lowLimit, in a process group of its own as a shell does.
func StartWithLowLimit(t *testing.T, args ...string) *Process {
	t.Helper()
	return StartWithLimit(t, lowLimit, args...)
}

// StartWithLimit starts "brokerlab run" with args in a process group of its own, with at most limit open file
// descriptors.
func StartWithLimit(t *testing.T, limit int, args ...string) *Process {
	t.Helper()
	NeedRoot(t)
	args = append([]string{"-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, limit), "sh", BinaryPath(t), "run"}, args...)
	p := &Process{Cmd: exec.Command("sh", args...), Log: &kit.Log{}, Done: make(chan struct{})}
	p.Cmd.Env = append(os.Environ(), OwnRunLock(t)...)
	p.Cmd.Stdout, p.Cmd.Stderr = p.Log, p.Log
	p.Cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.Cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.Cmd.Wait()
		close(p.Done)
	}()
	t.Cleanup(func() { p.Stop(t, syscall.SIGTERM) })
	return p
}

// ExpectEnd waits for the end of a run, and checks its exit status, its output and that its lab is gone.
func ExpectEnd(t *testing.T, p *Process, code int, texts ...string) {
	t.Helper()
	select {
	case <-p.Done:
	case <-time.After(45 * time.Minute):
		t.Fatalf("the run has not ended:\n%s", p.LogTail())
	}
	if got := p.Cmd.ProcessState.ExitCode(); got != code {
		t.Fatalf("run = exit %d, want %d:\n%s", got, code, p.LogTail())
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(p.Log.String()), " "), text) {
			t.Errorf("the output lacks %q:\n%s", text, p.LogTail())
		}
	}
	if left, _ := filepath.Glob(fmt.Sprintf("/run/brokerlab/spec-%d-*", p.Cmd.Process.Pid)); len(left) > 0 {
		t.Errorf("the run left %v", left)
	}
}

// AwaitFirstStep waits until the first step of a run has passed.
func AwaitFirstStep(t *testing.T, p *Process) {
	t.Helper()
	for !strings.Contains(p.Log.String(), "✓ 1.") {
		select {
		case <-p.Done:
			t.Fatalf("the run ended early:\n%s", p.LogTail())
		case <-time.After(50 * time.Millisecond):
		}
	}
}
