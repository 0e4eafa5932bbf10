package proc

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestAProcessIsReadUntilItEnds(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "ulimit -n 77; exec sleep 600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()         //nolint:errcheck // Wait always fails, because the process is killed
	defer cmd.Process.Kill() //nolint:errcheck // the process may have exited already
	p := PID(cmd.Process.Pid)
	testenv.Eventually(t, "its open file descriptors and their limit of 77", func() bool {
		open, limit, err := p.Files()
		return err == nil && open >= 3 && open < 77 && limit == 77
	})
	if _, _, err := p.Overflows(); err != nil {
		t.Errorf("Overflows() = %v", err)
	}
	_ = cmd.Process.Kill()
	testenv.Eventually(t, "a zombie has no memory to report", func() bool {
		_, err := p.Memory()
		return err != nil
	})
	if got, want := PID(os.Getpid()).Program(), filepath.Base(os.Args[0]); got != want {
		t.Errorf("Program() = %q, want %q", got, want)
	}
}

func TestOnlyANewSocketIsReported(t *testing.T) {
	listen := func() net.Listener {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	old := listen()
	opened := PID(os.Getpid()).WatchSockets()
	if _ = old.Close(); opened() {
		t.Error("opened() = true after a close, want false")
	}
	listen()
	if !opened() {
		t.Error("opened() = false after a new socket, want true")
	}
	if !PID(-1).WatchSockets()() {
		t.Error("opened() = false for an unreadable process, want true")
	}
}
