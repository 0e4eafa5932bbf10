package netlab

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// linkNice is the nice value of an owner that forwards packets. A connection storm keeps every CPU busy, and any time
// that the owner waits for a CPU would be added to each round trip.
const linkNice = -20

// raisePriority sets the nice value of all threads of this process to linkNice. Threads created later inherit it. The
// returned restore function resets only the calling thread to the earlier value, and is meant for a thread that starts
// a program and then exits. That program must also get its own session, so that it leaves this process's autogroup.
func raisePriority() (restore func() error, err error) {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return nil, err
	}
	// getpriority(2) returns 20 minus the nice value, so convert it back.
	restore = func() error { return unix.Setpriority(unix.PRIO_PROCESS, 0, 20-priority) }
	raisedThreads := map[string]bool{}
	for previousCount := -1; previousCount < len(raisedThreads); { // Repeat until a pass finds no new thread.
		previousCount = len(raisedThreads)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return restore, err
		}
		for _, thread := range threads {
			raisedThreads[thread.Name()] = true
			id, _ := strconv.Atoi(thread.Name()) // the entries of /proc/self/task are thread IDs
			if err := unix.Setpriority(unix.PRIO_PROCESS, id, linkNice); err != nil && !errors.Is(err, unix.ESRCH) {
				return restore, err
			}
		}
	}
	// With autogroup scheduling, a thread's nice value counts only within its session, so raise the session's priority
	// too. Kernels without autogroups lack this file.
	if err := os.WriteFile("/proc/self/autogroup", []byte(strconv.Itoa(linkNice)), 0); !errors.Is(err, os.ErrNotExist) {
		return restore, err
	}
	return restore, nil
}
