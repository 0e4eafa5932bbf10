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

	"github.com/brokerlab/brokerlab/internal/base/rootless"
)

// An ordinary user may have no writable cgroup, so a rootless lab emulates cgroups with plain directories below
// emulatedRoot. A process is a member of the directory that is mounted at membershipMount in its mount namespace. Its
// descendants inherit that mount, even if they change their parent, session or environment. The owner process has no
// private mounts, so it is marked by having the directory as its working directory.
const (
	emulatedRoot    = rootless.Dir + "/groups"
	membershipMount = rootless.Dir + "/member"
)

// isEmulated reports whether c is a plain directory that stands in for a cgroup, as in a rootless lab.
func (c cgroup) isEmulated() bool { return strings.HasPrefix(string(c), emulatedRoot) }

// markThread makes the programs that the calling thread starts members of an emulated cgroup. The thread must have
// private mounts.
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
	groups, _ := c.subtree() // An error is taken to mean that the directory has been removed.
	// Membership is marked by a mount or, for the lab's owner process, by the working directory.
	for _, link := range []string{"root" + membershipMount, "cwd"} {
		markerDir, err := os.Stat(fmt.Sprintf("/proc/%d/%s", pid, link))
		if err != nil {
			continue // the process has exited, or has no such mount
		}
		for _, group := range groups {
			if dir, err := os.Stat(string(group)); err == nil && os.SameFile(dir, markerDir) {
				return true
			}
		}
	}
	return false
}

// signalMembers sends a signal to the processes of an emulated cgroup, and returns their IDs.
func (c cgroup) signalMembers(signal unix.Signal) ([]int, error) {
	processes, err := procfs.AllProcs()
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, p := range processes {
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

// signalUntil signals the members of an emulated cgroup repeatedly, until all their threads are in one of the given
// proc(5) states and the last pass has found no new member.
func (c cgroup) signalUntil(ctx context.Context, signal unix.Signal, states ...string) error {
	// Remember the members: an exiting process loses its mounts, and so its membership, before it closes its sockets.
	signalled := map[int]bool{}
	return pollUntil(ctx, func() (bool, error) {
		done := true
		for pid := range signalled {
			done = done && allThreadsInStates(pid, states)
		}
		pids, err := c.signalMembers(signal)
		for _, pid := range pids {
			done = done && signalled[pid]
			signalled[pid] = true
		}
		return done, err
	})
}

// allThreadsInStates reports whether every thread of a process is in one of these proc(5) states. It also returns true
// if the process no longer exists.
func allThreadsInStates(pid int, states []string) bool {
	threads, _ := procfs.AllThreads(pid) // empty if the process has exited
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
	// threadBlocked is uninterruptible sleep, for example of a vfork(2) parent whose child is stopped. A pending
	// SIGSTOP takes effect when the thread wakes.
	threadBlocked = "D"
)

// killMembers kills the processes of an emulated cgroup, and waits until they have exited.
func (c cgroup) killMembers(ctx context.Context) error {
	return c.signalUntil(ctx, unix.SIGKILL, threadZombie)
}

// setMembersFrozen emulates the cgroup freezer with SIGSTOP and SIGCONT. When it freezes, it waits until no thread can
// run.
func (c cgroup) setMembersFrozen(ctx context.Context, frozen bool) error {
	if frozen {
		return c.signalUntil(ctx, unix.SIGSTOP, threadStopped, threadTraced, threadBlocked, threadZombie)
	}
	_, err := c.signalMembers(unix.SIGCONT)
	return err
}
