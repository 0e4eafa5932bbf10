// Package proc reads the CPU time, memory and file descriptors of a running process, without its cooperation. It never
// changes the process.
package proc

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// PID is a process ID.
type PID int

// Thread is the calling thread, for the counters of its network namespace. The goroutine must be locked to it.
func Thread() PID { return PID(unix.Gettid()) }

// CPU returns the CPU time of all threads of the process, with nanosecond resolution.
func (p PID) CPU() (time.Duration, error) {
	const cpuClockSched = 2 // CPUCLOCK_SCHED in linux/posix-timers.h: the run time that the scheduler has accounted
	// The ID of a process's CPU clock is the complement of its PID, followed by three bits for the kind of clock.
	clockID := int32(^int(p)<<3 | cpuClockSched)
	var t unix.Timespec
	if err := unix.ClockGettime(clockID, &t); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", p, err)
	}
	return time.Duration(t.Nano()), nil
}

// Memory holds the resident memory of a process, in bytes.
type Memory struct {
	Resident, Peak int64
	// Growing is the anonymous and shared memory, which is the part that grows with the number of connections. It
	// excludes mapped files, such as the program's code.
	Growing int64
	// Shared is the shared memory within Growing. A page counts once for each of its mappings.
	Shared int64
}

// Read reads one thing about p from /proc. what names it in the error.
func Read[T any](p PID, what string, read func(procfs.Proc) (T, error)) (value T, _ error) {
	proc, err := procfs.NewProc(int(p))
	if err == nil {
		value, err = read(proc)
	}
	if err != nil {
		return value, fmt.Errorf("read the %s of process %d: %w", what, p, err)
	}
	return value, nil
}

// Memory returns the resident memory of the process. It fails once the process has exited.
func (p PID) Memory() (Memory, error) {
	s, err := Read(p, "memory", procfs.Proc.NewStatus)
	if err == nil && s.VmRSS == 0 {
		err = fmt.Errorf("read the memory of process %d: it has ended", p)
	}
	// Shared memory is included because some Java garbage collectors keep the heap there.
	return Memory{
		Resident: int64(s.VmRSS), Peak: int64(s.VmHWM),
		Growing: int64(s.RssAnon + s.RssShmem), Shared: int64(s.RssShmem),
	}, err
}

// LargestMapping is the most anonymous memory that one mapping has resident. In a JVM, that is all or a part of the heap.
func (p PID) LargestMapping() (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps", p))
	if err != nil {
		return 0, fmt.Errorf("read the mappings of process %d: %w", p, err)
	}
	var most, kib int64
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "Anonymous:") {
			continue
		}
		if _, err := fmt.Sscanf(line, "Anonymous: %d kB", &kib); err != nil {
			return 0, fmt.Errorf("read the mappings of process %d: %w", p, err)
		}
		most = max(most, kib<<10)
	}
	return most, nil
}

// Unlimited is the highest file descriptor limit that the package reports. Any higher limit is reported as this value.
const Unlimited = math.MaxInt32

// Files returns the number of open file descriptors, and their limit.
func (p PID) Files() (open, limit int, err error) {
	if open, err = Read(p, "file descriptors", procfs.Proc.FileDescriptorsLen); err != nil {
		return 0, 0, err
	}
	limits, err := Read(p, "limits", procfs.Proc.Limits)
	return open, int(min(limits.OpenFiles, Unlimited)), err
}

// Program is the name of what the process runs.
func (p PID) Program() string {
	name, err := Read(p, "executable", procfs.Proc.Executable)
	if err != nil || name == "" {
		return ""
	}
	return filepath.Base(strings.TrimSuffix(name, " (deleted)"))
}

// Overflows returns ListenOverflows and ListenDrops of the process's network namespace: the connections that found an accept queue
// full, and the packets that listeners dropped for that or any other reason.
func (p PID) Overflows() (overflows, drops int64, _ error) {
	stat, err := Read(p, "network counters", procfs.Proc.Netstat)
	if err != nil {
		return 0, 0, err
	}
	if stat.ListenOverflows == nil || stat.ListenDrops == nil {
		return 0, 0, errors.New("the kernel has no ListenOverflows or ListenDrops counter")
	}
	return int64(*stat.ListenOverflows), int64(*stat.ListenDrops), nil
}

// Sockets returns "socket:[INODE]" for each file descriptor that is a socket, sorted.
func (p PID) Sockets() ([]string, error) {
	targets, err := Read(p, "file descriptors", procfs.Proc.FileDescriptorTargets)
	if err == nil && !slices.ContainsFunc(targets, func(t string) bool { return t != "" }) { // an unreadable link is ""
		err = fmt.Errorf("read the file descriptors of process %d: none is readable", p)
	}
	slices.Sort(targets)
	return slices.DeleteFunc(targets, func(t string) bool { return !strings.HasPrefix(t, "socket:") }), err
}

// WatchSockets returns a function that reports whether the process may have opened a socket since. It is false only if the process
// certainly has no new one. Unlike a comparison of ports, this holds across proxies and network namespaces.
func (p PID) WatchSockets() func() bool {
	before, errBefore := p.Sockets()
	return func() bool {
		now, err := p.Sockets()
		return errBefore != nil || err != nil || slices.ContainsFunc(now, func(socket string) bool {
			_, old := slices.BinarySearch(before, socket)
			return !old
		})
	}
}

// Network identifies the process's network namespace.
func (p PID) Network() (uint32, error) {
	all, err := Read(p, "namespaces", procfs.Proc.Namespaces)
	return all["net"].Inode, err
}

// IsJava reports whether the process is a JVM.
func (p PID) IsJava() bool { return p.Program() == "java" }

// IsKafka reports whether a process with this command line and these open files is Apache Kafka.
func IsKafka(command, files []string) bool {
	isMainClass := func(word string) bool { return filepath.Base(word) == "kafka.Kafka" } // a native image has that name
	isServerJar := func(file string) bool { return strings.HasPrefix(filepath.Base(file), "kafka_2.") }
	return slices.ContainsFunc(command, isMainClass) || slices.ContainsFunc(files, isServerJar)
}

// Alive returns nil if the process exists, and an error otherwise.
func (p PID) Alive() error {
	err := unix.Kill(int(p), 0)
	if errors.Is(err, unix.EPERM) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("process %d: %w", p, err)
	}
	return nil
}

// Exited reports whether the process has ended, also if its parent has not collected its status yet.
func (p PID) Exited() bool {
	status, err := Read(p, "status", procfs.Proc.NewStatus)
	if err != nil {
		return p.Alive() != nil
	}
	return status.VmRSS == 0 // a process loses its memory before its sockets
}
