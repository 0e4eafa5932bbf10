package netlab

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// writeOldLab writes the journal of a lab as release 0.3.0 did, where the cgroup has the lab's name without an ID.
func writeOldLab(t *testing.T) (Options, labDir, cgroup) {
	t.Helper()
	testenv.NeedRoot(t)
	o := Options{Root: filepath.Join(t.TempDir(), "brokerlab-"+uniqueLabName())}
	dir := o.labDir("twin")
	root, err := cgroupRoot()
	if err != nil {
		t.Fatal(err)
	}
	labs := cgroup(root).child(filepath.Base(o.Root))
	t.Cleanup(func() { _ = labs.destroy(t.Context()) })
	if err := os.MkdirAll(string(dir), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := dir.appendJournal(journalEntry{journalCgroup, string(labs.child("twin"))}); err != nil {
		t.Fatal(err)
	}
	return o, dir, labs.child("twin")
}

// sleepIn starts a process in group, and returns once it has run the shell command setup in a mount namespace of its own.
func sleepIn(t *testing.T, group cgroup, setup string) *exec.Cmd {
	t.Helper()
	if err := group.createAll(); err != nil {
		t.Fatal(err)
	}
	into, err := os.Open(string(group))
	if err != nil {
		t.Fatal(err)
	}
	defer into.Close()
	cmd := exec.CommandContext(testContext(t), "sh", "-c", setup+" && echo && exec sleep 3600")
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

// terminatingSignal sends SIGTERM to cmd, waits for it, and returns the signal that it died of.
func terminatingSignal(cmd *exec.Cmd) syscall.Signal {
	_ = cmd.Process.Signal(syscall.SIGTERM) // the process may have exited already
	_ = cmd.Wait()
	return cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
}

func TestDownRemovesALabOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	o, dir, group := writeOldLab(t)
	node := sleepIn(t, group.child("web"), "true")
	if err := Down(testContext(t), dir.name(), o); err != nil {
		t.Errorf("Down = %v, want nil", err)
	}
	if got := terminatingSignal(node); got != syscall.SIGKILL {
		t.Errorf("the node was %v, want %v", got, syscall.SIGKILL)
	}
	if leaks, err := Leaks(dir.name(), o); err != nil || len(leaks) > 0 {
		t.Errorf("Leaks = %v, %v, want none", leaks, err)
	}
}

func TestDownOfAnEarlierReleasesLabSparesAnotherContainer(t *testing.T) {
	t.Parallel()
	o, dir, group := writeOldLab(t)
	own := sleepIn(t, group.child("web"), "true")
	withoutLab := sleepIn(t, group.child("web"), "mount -t tmpfs none "+o.Root)
	withNamesake := sleepIn(t, group.child("web"), "mount -t tmpfs none "+o.Root+" && mkdir "+string(dir))
	if err := Down(testContext(t), dir.name(), o); err != nil || dir.exists() {
		t.Errorf("Down = %v, folder left: %v, want nil and false", err, dir.exists())
	}
	for cmd, want := range map[*exec.Cmd]syscall.Signal{own: syscall.SIGKILL, withoutLab: syscall.SIGTERM, withNamesake: syscall.SIGTERM} {
		if got := terminatingSignal(cmd); got != want {
			t.Errorf("%v was %v, want %v", cmd, got, want)
		}
	}
}
