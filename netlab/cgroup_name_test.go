package netlab

import (
	"os"
	"testing"
)

func TestHasProcessMatchesOnlyTheLabsProcesses(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode, Options{})
	status, err := lab.Inspect(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	node := status.Nodes[0].PID
	for pid, want := range map[int]bool{status.OwnerPID: true, node: true, os.Getpid(): false} {
		if got := lab.HasProcess(pid); got != want {
			t.Errorf("HasProcess(%d) = %v, want %v", pid, got, want)
		}
	}
	namesake, err := Options{}.newCgroupPath(lab.Name())
	if err != nil || namesake.hasProcess(node) {
		t.Errorf("another lab of the same name has the node's process, or %v", err)
	}
}
