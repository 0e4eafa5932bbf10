package kafkaagent

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// What a process must have left. Loading keeps five descriptors and three threads, and a listing takes one descriptor. The rest
// is for Kafka, which fails its log directory and stops if it cannot open a checkpoint file.
const (
	descriptorsToLoad = 100
	descriptorsToList = 20
	threadsToLoad     = 20
)

// checkDescriptors refuses a process that has fewer free file descriptors than want.
func (p *process) checkDescriptors(want uint64) error {
	proc, err := procfs.NewProc(p.pid)
	if err != nil {
		return p.unreadable(err)
	}
	limits, err := proc.Limits()
	if err != nil {
		return p.unreadable(err)
	}
	open, err := proc.FileDescriptorsLen()
	if err != nil {
		return p.unreadable(err)
	}
	if uint64(open)+want > limits.OpenFiles {
		return p.refuse(FewDescriptors, "has %d of its %d file descriptors open: brokerlab needs %d free ones, because Kafka stops when it runs out",
			open, limits.OpenFiles, want)
	}
	return nil
}

// checkThreads refuses a process that is near a limit on threads: HotSpot exits if it cannot start its attach thread.
func (p *process) checkThreads() error {
	proc, err := procfs.NewProc(p.pid)
	if err != nil {
		return p.unreadable(err)
	}
	limits, err := proc.Limits()
	if err != nil {
		return p.unreadable(err)
	}
	all := cgroupTasks(proc)
	if p.uid != 0 { // the limit does not apply to root
		all = append(all, taskLimit{"its user's ulimit -u", userTasks(uint64(p.uid)), limits.Processes})
	}
	for _, l := range all {
		if l.used+threadsToLoad > l.limit {
			return p.refuse(FewThreads, "is near a limit on threads (%d of %d, %s): attaching needs %d free ones, because the JVM exits "+
				"if it cannot start its attach thread", l.used, l.limit, l.name, threadsToLoad)
		}
	}
	return nil
}

type taskLimit struct {
	name        string
	used, limit uint64
}

// cgroupTasks returns the visible pids.max limits of a process's cgroup and of those above it.
func cgroupTasks(proc procfs.Proc) (all []taskLimit) {
	groups, _ := proc.Cgroups() // a kernel without cgroups has no such limit
	for _, group := range groups {
		root := "/sys/fs/cgroup"
		if slices.Contains(group.Controllers, "pids") {
			root += "/pids"
		} else if group.HierarchyID != 0 {
			continue
		}
		for dir := path.Join(root, group.Path); strings.HasPrefix(dir, root); dir = path.Dir(dir) {
			used, _ := os.ReadFile(dir + "/pids.current")
			limit, _ := os.ReadFile(dir + "/pids.max")
			l := taskLimit{name: dir + "/pids.max"}
			if _, err := fmt.Sscan(string(used)+string(limit), &l.used, &l.limit); err == nil { // "max" is no limit
				all = append(all, l)
			}
		}
	}
	return all
}

// userTasks counts the threads of a user's visible processes.
func userTasks(uid uint64) (n uint64) {
	procs, _ := procfs.AllProcs()
	for _, proc := range procs {
		if status, err := proc.NewStatus(); err == nil && status.UIDs[0] == uid {
			stat, _ := proc.Stat() // it may have exited
			n += uint64(stat.NumThreads)
		}
	}
	return n
}
