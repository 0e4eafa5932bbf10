package connbench

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/internal/testenv"
)

func TestAProcessIsReadUntilItEnds(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "ulimit -n 77; exec sleep 600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()         //nolint:errcheck // it is killed
	defer cmd.Process.Kill() //nolint:errcheck // it may have ended
	p := process(cmd.Process.Pid)
	testenv.Eventually(t, "its open file descriptors and their limit of 77", func() bool {
		open, limit, err := p.files()
		return err == nil && open >= 3 && open < 77 && limit == 77
	})
	if _, err := p.overflows(); err != nil {
		t.Errorf("overflows() = %v", err)
	}
	_ = cmd.Process.Kill()
	testenv.Eventually(t, "a zombie has no memory to report", func() bool {
		_, err := p.memory()
		return err != nil
	})
	if got, want := process(os.Getpid()).program(), filepath.Base(os.Args[0]); got != want {
		t.Errorf("program() = %q, want %q", got, want)
	}
}

func TestTheKernelsSocketMemoryIsRead(t *testing.T) {
	if _, err := os.ReadFile("/proc/slabinfo"); err != nil {
		t.Skip(err)
	}
	if k, err := readKernelMemory(); err != nil || k.Slab <= 0 {
		t.Errorf("readKernelMemory() = %+v, %v, want the slabs of sockets", k, err)
	}
}
