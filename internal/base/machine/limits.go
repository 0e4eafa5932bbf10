package machine

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Unlimited stands for any higher limit on file descriptors or threads.
const Unlimited = 1 << 30

// Limits are what this process and its children may use: the lower of the host's and the cgroups' limits.
type Limits struct {
	CPUs        float64 // the CPUs that this process may run on, or its CPU quota if that is lower
	Memory      int64   // the bytes that are still available
	Descriptors int64   // per process: the hard limit, to which Go and Java raise the soft limit
	Threads     int64   // of all processes together; of a cgroup's limit, those that are still free
}

// ReadLimits reads the current limits.
func ReadLimits() (Limits, error) {
	limits, err := readHostLimits()
	if err != nil {
		return Limits{}, err
	}
	for _, controller := range []string{"cpu", "memory", "pids"} {
		for _, group := range ownCgroups(controller) {
			limits.lowerTo(group)
		}
	}
	return limits, nil
}

func readHostLimits() (Limits, error) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return Limits{}, fmt.Errorf("read the available memory: %w", err)
	}
	memory, err := fs.Meminfo()
	if err != nil {
		return Limits{}, fmt.Errorf("read the available memory: %w", err)
	}
	if memory.MemAvailableBytes == nil {
		return Limits{}, errors.New("read the available memory: /proc/meminfo has no MemAvailable")
	}
	return Limits{
		CPUs:        float64(runtime.NumCPU()), // which honours the affinity
		Memory:      int64(*memory.MemAvailableBytes),
		Descriptors: MaxDescriptors(),
		Threads:     hostThreads(),
	}, nil
}

// hostThreads returns the lowest of the kernel's limits on threads.
func hostThreads() int64 {
	perThread := map[string]int64{
		"/proc/sys/kernel/threads-max": 1,
		"/proc/sys/kernel/pid_max":     1,
		"/proc/sys/vm/max_map_count":   2, // a stack and its guard page
	}
	threads := int64(Unlimited)
	for path, cost := range perThread {
		for _, limit := range readNumbers(path) {
			threads = min(threads, limit/cost)
		}
	}
	return threads
}

// lowerTo applies the limits that a cgroup has.
func (l *Limits) lowerTo(group cgroup) {
	if cores := group.readQuota().cores; cores > 0 {
		l.CPUs = min(l.CPUs, cores)
	}
	// Above memory.high the kernel kills nothing, but slows the processes down until they are of no use.
	for _, memory := range []MemoryLimit{group.readMemory(), group.readMemoryBelow("memory.high")} {
		if memory.Limit > 0 {
			l.Memory = min(l.Memory, memory.Free())
		}
	}
	if pids := group.numbers("pids.max", "pids.current"); len(pids) == 2 {
		l.Threads = min(l.Threads, max(pids[0]-pids[1], 0))
	}
}

// MaxDescriptors returns the hard limit on this process's file descriptors. It can give no child a higher one.
func MaxDescriptors() int64 {
	var limit unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // it fails only for an invalid argument
	return int64(min(limit.Max, Unlimited))
}

// FreeDescriptors returns how many more file descriptors this process may open under its soft limit.
func FreeDescriptors() (int64, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("read the file descriptor limit: %w", err)
	}
	self, err := procfs.Self()
	if err != nil {
		return 0, fmt.Errorf("count open file descriptors: %w", err)
	}
	open, err := self.FileDescriptorsLen()
	if err != nil {
		return 0, fmt.Errorf("count open file descriptors: %w", err)
	}
	return int64(min(limit.Cur, Unlimited)) - int64(open), nil
}
