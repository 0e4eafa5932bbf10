package netlab

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// linkNice is the nice value of an owner that forwards packets. A connection storm keeps every CPU busy, and the time that the
// owner waits for one is added to each round trip.
const linkNice = -20

// raisePriority gives all threads of this process linkNice; later ones inherit it. restore gives the calling thread the earlier
// value again, and is for threads that start a program and then end. That program needs a session of its own.
func raisePriority() (restore func() error, err error) {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return nil, err
	}
	restore = func() error { return unix.Setpriority(unix.PRIO_PROCESS, 0, 20-priority) } // the system call returns 20 - nice
	raised := map[string]bool{}
	for before := -1; before < len(raised); { // until no thread has started meanwhile
		before = len(raised)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return restore, err
		}
		for _, thread := range threads {
			raised[thread.Name()] = true
			id, _ := strconv.Atoi(thread.Name()) // always a number
			if err := unix.Setpriority(unix.PRIO_PROCESS, id, linkNice); err != nil && !errors.Is(err, unix.ESRCH) {
				return restore, err
			}
		}
	}
	// Where the kernel schedules sessions as groups, a thread's value counts only within its session. Other kernels lack the file.
	if err := os.WriteFile("/proc/self/autogroup", []byte(strconv.Itoa(linkNice)), 0); !errors.Is(err, os.ErrNotExist) {
		return restore, err
	}
	return restore, nil
}
