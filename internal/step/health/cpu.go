package health

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// CPUWatch measures how long the clients of a process were starved. It divides time into windows of at least a second. Starvation
// begins with a window in which one thread was ready to run and had no CPU for half of the time, and lasts while that is a quarter. So the
// short waits of a busy machine do not add up. The zero value is ready to use.
type CPUWatch struct {
	read  Instant                  // when the window began
	waits map[string]time.Duration // by thread, since its start
	late  time.Duration
	run   time.Duration // for which the starvation has lasted; 0: there is none
}

// Late reports that work in the process began this long after it was due. That shows a queue of goroutines, which the kernel cannot see.
func (w *CPUWatch) Late(by time.Duration) { w.late = max(w.late, by) }

// Take returns for how long the process has been starved until now. It is 0 until the current window ends.
func (w *CPUWatch) Take(now Instant, pid int) time.Duration {
	window := now - w.read
	if window < time.Second {
		return 0
	}
	before := w.waits
	longest := w.late
	run := w.run
	*w = CPUWatch{read: now, waits: ThreadWaits(pid)}
	for thread, wait := range w.waits {
		longest = max(longest, wait-before[thread])
	}
	enough := window / 2
	if run > 0 {
		enough = window / 4
	}
	if before == nil || longest < enough {
		return 0
	}
	w.run = run + window
	return w.run
}

// ThreadWaits returns the time that each thread of some processes has spent in a run queue.
func ThreadWaits(pids ...int) map[string]time.Duration {
	var paths []string
	for _, pid := range pids {
		dir := fmt.Sprintf("/proc/%d/task", pid)
		threads, _ := os.ReadDir(dir) // the process may have ended
		for _, thread := range threads {
			paths = append(paths, filepath.Join(dir, thread.Name(), "schedstat"))
		}
	}
	waits := map[string]time.Duration{}
	for _, path := range paths {
		var running, waiting time.Duration
		text, _ := os.ReadFile(path) // the thread may have ended
		if _, err := fmt.Sscan(string(text), &running, &waiting); err == nil {
			waits[path] = waiting
		}
	}
	return waits
}
