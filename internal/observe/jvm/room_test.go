package jvm

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestAFullHeapHasNoRoomForTheAgent(t *testing.T) {
	f := compile(t)(t, "-XX:+UseG1GC")
	for _, step := range []struct {
		command string
		hasRoom bool
	}{{"hold 45", true}, {"hold 12", false}, {"drop", true}} {
		f.do(t, step.command, "collect")
		if err := CheckRoom(f.pid); (err == nil) != step.hasRoom {
			t.Errorf("after %q, CheckRoom() = %v, want room: %v", step.command, err, step.hasRoom)
		}
	}
}

func TestAFullCgroupHasNoRoomForTheAgent(t *testing.T) {
	testenv.NeedRoot(t)
	root, limitFile := "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
	if _, err := os.Stat(root); err != nil {
		root, limitFile = filepath.Dir(root), "memory.max"
	}
	dir := fmt.Sprintf("%s/jvm-room-%d", root, os.Getpid())
	t.Cleanup(func() { _ = os.Remove(dir) })
	_ = os.Mkdir(dir, 0o755) // the next check shows a failure
	if _, err := os.Stat(filepath.Join(dir, limitFile)); err != nil {
		t.Skip("needs a writable memory cgroup controller")
	}
	write := func(file string, n int64) {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(strconv.FormatInt(n, 10)), 0); err != nil {
			t.Fatal(err)
		}
	}
	f := compile(t)(t)
	write("cgroup.procs", int64(f.pid))
	write(limitFile, 1<<30)
	f.do(t, "hold 20")
	used := must(machine.ReadMemoryLimit(f.pid)).Used
	for free, hasRoom := range map[int64]bool{containerRoom / 2: false, containerRoom * 2: true} {
		write(limitFile, used+free)
		if err := CheckRoom(f.pid); (err == nil) != hasRoom {
			t.Errorf("with %d MiB free, CheckRoom() = %v, want room: %v", free>>20, err, hasRoom)
		}
	}
}
