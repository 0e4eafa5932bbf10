package interrupt

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
)

const childVariable = "INTERRUPT_TEST_CHILD"

// inChild runs body in a new process of the current test, and returns what it printed and how it ended. Its temporary
// directory must be empty afterwards.
func inChild(t *testing.T, body func()) (printed, end string) {
	t.Helper()
	if os.Getenv(childVariable) != "" {
		body()
		os.Exit(0) //nolint:revive // this process is the child
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	dir := t.TempDir()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), childVariable+"=1", "TMPDIR="+dir)
	out, _ := cmd.CombinedOutput()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("temporary files = %v, %v, want none", left, err)
	}
	return string(out), cmd.ProcessState.String()
}

func expectChild(t *testing.T, wantPrinted, wantEnd string, body func()) {
	t.Helper()
	if printed, end := inChild(t, body); printed != wantPrinted || end != wantEnd {
		t.Errorf("the process printed %q and ended with %q, want %q and %q", printed, end, wantPrinted, wantEnd)
	}
}

func terminate() { _ = syscall.Kill(os.Getpid(), syscall.SIGTERM) }

func say(text string) { fmt.Fprint(os.Stdout, text) }

func TestTheLastReleaseEndsTheProcessWithThePostponedSignal(t *testing.T) {
	t.Parallel()
	expectChild(t, "cleaned up", "signal: terminated", func() {
		outer, releaseOuter := PostponeContext(Manage())
		inner, releaseInner := PostponeContext(t.Context())
		terminate()
		<-outer.Done()
		<-inner.Done()
		releaseInner()
		releaseInner()
		late, releaseLate := PostponeContext(t.Context())
		<-late.Done()
		releaseLate()
		say("cleaned up")
		releaseOuter()
		say(" and went on")
	})
}

func TestASignalEndsTheProcessAgainAfterARelease(t *testing.T) {
	t.Parallel()
	expectChild(t, "released", "signal: terminated", func() {
		_, release := PostponeContext(Manage())
		release()
		say("released")
		terminate()
		<-time.After(time.Minute)
	})
}

func TestALibraryThatStillCatchesSignalsDoesNotSwallowOne(t *testing.T) {
	t.Parallel()
	expectChild(t, "returned", "signal: terminated", func() {
		Manage()
		Shield(func() { signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) })
		say("returned")
		terminate()
		<-time.After(time.Minute)
	})
}

func TestAfterCatchASignalEndsOnlyTheCommandsContext(t *testing.T) {
	t.Parallel()
	expectChild(t, "<nil>", "exit status 0", func() {
		command := Manage()
		Catch()
		report, release := PostponeContext(t.Context())
		terminate()
		<-command.Done()
		say(fmt.Sprint(report.Err()))
		release()
	})
}

func TestAHangupIsStillReportedAfterARelease(t *testing.T) {
	t.Parallel()
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("the test runs under nohup")
	}
	expectChild(t, "hangup", "exit status 0", func() {
		Manage()
		hangup := make(chan os.Signal, 1)
		NotifyHangup(hangup)
		_, release := Postpone()
		release()
		_ = syscall.Kill(os.Getpid(), syscall.SIGHUP)
		say((<-hangup).String())
	})
}

func TestAnotherProgramKeepsItsSignals(t *testing.T) {
	t.Parallel()
	expectChild(t, "its own", "exit status 0", func() {
		own, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM)
		defer stop()
		_, release := PostponeContext(t.Context())
		terminate()
		<-own.Done()
		release()
		say("its own")
	})
}

func TestASignalRemovesATemporaryDirectoryThatIsBeingFilled(t *testing.T) {
	t.Parallel()
	expectChild(t, "", "signal: terminated", func() {
		const signalAt = 100
		Manage()
		dir, remove, err := MkdirTemp("filled")
		for i := 0; err == nil; i++ {
			err = os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), nil, 0o600)
			if i == signalAt {
				terminate()
			}
		}
		_ = remove()
		say("went on")
	})
}
