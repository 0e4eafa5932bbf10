package netlab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/rootless"
)

// An ordinary user may have no cgroup to write to, so a rootless lab emulates its cgroups with plain directories below emulatedRoot.
// A program has its directory mounted at membershipMount. All its descendants inherit that, whatever their parent, session and
// environment. The owner has no mounts of its own, and has its directory as the working directory instead.
const (
	emulatedRoot    = rootless.Dir + "/groups"
	membershipMount = rootless.Dir + "/member"
)

func (c cgroup) emulated() bool { return strings.HasPrefix(string(c), emulatedRoot) }

// markThread makes the programs that the calling thread starts members of an emulated cgroup. The thread must have private mounts.
func (c cgroup) markThread() error {
	if err := os.MkdirAll(membershipMount, 0o700); err != nil {
		return err
	}
	if err := unix.Mount(string(c), membershipMount, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s: %w", membershipMount, err)
	}
	return nil
}

// hasMember reports whether a process is in an emulated cgroup or below it.
func (c cgroup) hasMember(pid int) bool {
	groups, _ := c.all() // one that cannot be read has been removed
	for _, link := range []string{"root" + membershipMount, "cwd"} {
		mark, err := os.Stat(fmt.Sprintf("/proc/%d/%s", pid, link))
		if err != nil {
			continue // it has exited
		}
		for _, group := range groups {
			if dir, err := os.Stat(string(group)); err == nil && os.SameFile(dir, mark) {
				return true
			}
		}
	}
	return false
}

// signalMembers sends a signal to the processes of an emulated cgroup, and returns them.
func (c cgroup) signalMembers(signal unix.Signal) ([]int, error) {
	all, err := procfs.AllProcs()
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, p := range all {
		if !c.hasMember(p.PID) {
			continue
		}
		if err := unix.Kill(p.PID, signal); err != nil && !errors.Is(err, unix.ESRCH) {
			return nil, fmt.Errorf("signal process %d: %w", p.PID, err)
		}
		pids = append(pids, p.PID)
	}
	return pids, nil
}

// signalUntil signals the members until all their threads are in one of these states of proc(5), and no new member has appeared.
func (c cgroup) signalUntil(ctx context.Context, signal unix.Signal, states ...string) error {
	signalled := map[int]bool{} // an exiting process loses its mounts before it closes its sockets
	return until(ctx, func() (bool, error) {
		done := true
		for pid := range signalled {
			done = done && threadsAreIn(pid, states)
		}
		pids, err := c.signalMembers(signal)
		for _, pid := range pids {
			done = done && signalled[pid]
			signalled[pid] = true
		}
		return done, err
	})
}

func threadsAreIn(pid int, states []string) bool {
	threads, _ := procfs.AllThreads(pid) // none, if it has exited
	for _, thread := range threads {
		if stat, err := thread.Stat(); err == nil && !slices.Contains(states, stat.State) {
			return false
		}
	}
	return true
}

// States of a thread in proc(5).
const (
	threadZombie  = "Z"
	threadStopped = "T"
	threadTraced  = "t"
	threadBlocked = "D" // as in vfork(2) while the child is stopped; it stops before it runs again
)

func (c cgroup) killMembers(ctx context.Context) error {
	return c.signalUntil(ctx, unix.SIGKILL, threadZombie)
}

func (c cgroup) freezeMembers(ctx context.Context, frozen bool) error {
	if frozen {
		return c.signalUntil(ctx, unix.SIGSTOP, threadStopped, threadTraced, threadBlocked, threadZombie)
	}
	_, err := c.signalMembers(unix.SIGCONT)
	return err
}
