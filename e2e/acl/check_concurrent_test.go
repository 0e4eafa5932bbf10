package acl

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// labsOfCheck returns the directories of the temporary labs of a check.
func labsOfCheck(p *harness.Process) []string {
	dirs, _ := filepath.Glob("/run/brokerlab/check-" + strconv.Itoa(p.Cmd.Process.Pid) + "-*/state.json")
	return dirs
}

func TestTwoChecksOfOneFileEachHaveTheirOwnLab(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	file := harness.InitExampleLab(t, harness.LabName("twice"))
	first := harness.Start(t, "check", file)
	kit.Eventually(t, "the first check has a lab", func() bool { return len(labsOfCheck(first)) > 0 })
	harness.Must(t, first.Cmd.Process.Signal(syscall.SIGSTOP))
	t.Cleanup(func() { _ = first.Cmd.Process.Signal(syscall.SIGCONT) })

	harness.Brokerlab(t, "check", file).Expect(t, 0)

	harness.Must(t, first.Cmd.Process.Signal(syscall.SIGCONT))
	<-first.Done
	if left := labsOfCheck(first); !first.Cmd.ProcessState.Success() || len(left) > 0 {
		t.Errorf("the first check = %v and left %v, want exit status 0 and no lab", first.Cmd.ProcessState, left)
	}
}

func TestCheckUsesAndLeavesAKeptLab(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	name := harness.LabName("kept")
	file := harness.InitExampleLab(t, name)
	t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", name) })
	harness.Brokerlab(t, "check", file, "--keep").Expect(t, 0)
	state := "/run/brokerlab/" + name + "/state.json"
	built, err := os.Stat(state)
	harness.Must(t, err)

	// This ACL is not in the file, so only the kept lab can deny the request.
	harness.Brokerlab(t, "acls", "--lab", name, "--add", "--deny-principal", "User:*", "--operation", "All", "--topic", "*").Expect(t, 0)
	harness.Brokerlab(t, "check", file).Expect(t, 1)
	if after, err := os.Stat(state); err != nil || !os.SameFile(built, after) {
		t.Errorf("the kept lab was removed or built again: %v", err)
	}
}
