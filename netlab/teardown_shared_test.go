package netlab

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/testenv"
)

// releasedLab writes the journal of a lab as release 0.3.0 does, whose cgroup has the lab's name alone.
func releasedLab(t *testing.T) (Options, home, cgroup) {
	t.Helper()
	testenv.NeedRoot(t)
	o := Options{Root: filepath.Join(t.TempDir(), "brokerlab-"+labName())}
	h := o.home("twin")
	root, err := cgroupRoot()
	if err != nil {
		t.Fatal(err)
	}
	labs := cgroup(root).node(filepath.Base(o.Root))
	t.Cleanup(func() { _ = labs.destroy(t.Context()) })
	if err := os.MkdirAll(string(h), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := h.note(step{stepCgroup, string(labs.node("twin"))}); err != nil {
		t.Fatal(err)
	}
	return o, h, labs.node("twin")
}

// sleepIn starts a process in group, and returns once it has run the shell command setup in a mount namespace of its own.
func sleepIn(t *testing.T, group cgroup, setup string) *exec.Cmd {
	t.Helper()
	if err := group.make(); err != nil {
		t.Fatal(err)
	}
	into, err := os.Open(string(group))
	if err != nil {
		t.Fatal(err)
	}
	defer into.Close()
	cmd := exec.CommandContext(bounded(t), "sh", "-c", setup+" && echo && exec sleep 3600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, UseCgroupFD: true, CgroupFD: int(into.Fd())}
	ready, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = ready.Read(make([]byte, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
	return cmd
}

// endedBy sends SIGTERM to cmd, and returns the signal that has ended it.
func endedBy(cmd *exec.Cmd) syscall.Signal {
	_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	_ = cmd.Wait()
	return cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
}

func TestDownRemovesALabOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	o, h, group := releasedLab(t)
	node := sleepIn(t, group.node("web"), "true")
	if err := Down(bounded(t), h.name(), o); err != nil {
		t.Errorf("Down = %v, want nil", err)
	}
	if got := endedBy(node); got != syscall.SIGKILL {
		t.Errorf("the node was %v, want %v", got, syscall.SIGKILL)
	}
	if leaks, err := Leaks(h.name(), o); err != nil || len(leaks) > 0 {
		t.Errorf("Leaks = %v, %v, want none", leaks, err)
	}
}

func TestDownOfAnEarlierReleasesLabSparesAnotherContainer(t *testing.T) {
	t.Parallel()
	o, h, group := releasedLab(t)
	own := sleepIn(t, group.node("web"), "true")
	withoutLab := sleepIn(t, group.node("web"), "mount -t tmpfs none "+o.Root)
	withNamesake := sleepIn(t, group.node("web"), "mount -t tmpfs none "+o.Root+" && mkdir "+string(h))
	if err := Down(bounded(t), h.name(), o); err != nil || h.exists() {
		t.Errorf("Down = %v, folder left: %v, want nil and false", err, h.exists())
	}
	for cmd, want := range map[*exec.Cmd]syscall.Signal{own: syscall.SIGKILL, withoutLab: syscall.SIGTERM, withNamesake: syscall.SIGTERM} {
		if got := endedBy(cmd); got != want {
			t.Errorf("%v was %v, want %v", cmd, got, want)
		}
	}
}
