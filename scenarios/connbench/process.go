package connbench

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

// process is one that is measured from outside, by its id.
type process int

// cpu is the processor time that all its threads have had, to the nanosecond.
func (p process) cpu() (time.Duration, error) {
	const ofProcess = 2 // CPUCLOCK_SCHED of linux/posix-timers.h: what the scheduler gave it
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^int(p)<<3|ofProcess), &t); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", p, err)
	}
	return time.Duration(t.Nano()), nil
}

// memory is resident memory in bytes. growing leaves mapped files out: they are the program's, not the connections'.
type memory struct{ all, growing int64 }

// readProc reads one thing about p from /proc. what names it in the error.
func readProc[T any](p process, what string, read func(procfs.Proc) (T, error)) (value T, _ error) {
	proc, err := procfs.NewProc(int(p))
	if err == nil {
		value, err = read(proc)
	}
	if err != nil {
		return value, fmt.Errorf("read the %s of process %d: %w", what, p, err)
	}
	return value, nil
}

func (p process) memory() (memory, error) {
	s, err := readProc(p, "memory", procfs.Proc.NewStatus)
	if err == nil && s.VmRSS == 0 {
		err = fmt.Errorf("read the memory of process %d: it has ended", p)
	}
	// Shared memory is where some of Java's collectors have the heap.
	return memory{all: int64(s.VmRSS), growing: int64(s.RssAnon + s.RssShmem)}, err
}

// files is how many files the process has open, and how many it may have; 0: unlimited.
func (p process) files() (open, limit int, err error) {
	if open, err = readProc(p, "file descriptors", procfs.Proc.FileDescriptorsLen); err != nil {
		return 0, 0, err
	}
	limits, err := readProc(p, "limits", procfs.Proc.Limits)
	if limits.OpenFiles <= math.MaxInt32 {
		limit = int(limits.OpenFiles)
	}
	return open, limit, err
}

// program is the name of what the process runs.
func (p process) program() string {
	name, err := readProc(p, "executable", procfs.Proc.Executable)
	if err != nil || name == "" {
		return ""
	}
	return filepath.Base(strings.TrimSuffix(name, " (deleted)"))
}

// overflows is how many connections found the accept queue full, in the process's network namespace.
func (p process) overflows() (int64, error) {
	stat, err := readProc(p, "network counters", procfs.Proc.Netstat)
	if err != nil {
		return 0, err
	}
	if stat.ListenOverflows == nil {
		return 0, errors.New("the kernel has no ListenOverflows counter")
	}
	return int64(*stat.ListenOverflows), nil
}

// sockets are the sockets that the process has open; nil if they cannot be read.
func (p process) sockets() map[string]bool {
	targets, err := readProc(p, "file descriptors", procfs.Proc.FileDescriptorTargets)
	if err != nil || !slices.ContainsFunc(targets, func(t string) bool { return t != "" }) { // an unreadable link is ""
		return nil
	}
	all := map[string]bool{}
	for _, t := range targets {
		if strings.HasPrefix(t, "socket:") {
			all[t] = true
		}
	}
	return all
}

// watchSockets returns a function that reports whether the process may have opened a socket since. It is false only if the process
// certainly has no new one. Unlike a comparison of ports, this holds across proxies and network namespaces.
func (p process) watchSockets() func() bool {
	before := p.sockets()
	return func() bool {
		if before == nil {
			return true
		}
		now := p.sockets()
		for socket := range now {
			if !before[socket] {
				return true
			}
		}
		return now == nil
	}
}

// network identifies the process's network namespace.
func (p process) network() (uint32, error) {
	all, err := readProc(p, "namespaces", procfs.Proc.Namespaces)
	return all["net"].Inode, err
}

func (p process) java() bool { return p.program() == "java" }

// alive is nil while the process runs.
func (p process) alive() error {
	err := unix.Kill(int(p), 0)
	if errors.Is(err, unix.EPERM) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("process %d: %w", p, err)
	}
	return nil
}

// busy is the processor time of all that runs on this machine, and how many processors it has.
func busy() (spent time.Duration, processors int, err error) {
	var stat procfs.Stat
	fs, err := procfs.NewDefaultFS()
	if err == nil {
		stat, err = fs.Stat()
	}
	if err != nil {
		return 0, 0, fmt.Errorf("read the machine's CPU time: %w", err)
	}
	c := stat.CPUTotal
	return time.Duration((c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ) * float64(time.Second)), len(stat.CPU), nil
}

// kernelMemory is what the kernel of this machine holds for sockets, of all programs and both ends of local connections.
type kernelMemory struct {
	Slab    int64 `json:"slabBytes"`   // objects that belong to a connection
	Buffers int64 `json:"bufferBytes"` // what is queued in sockets
	Sockets int64 `json:"sockets"`     // of TCP, of all programs on this machine
}

func (k *kernelMemory) total() int64 { return k.Slab + k.Buffers }

// by is what connections cost the kernel that came since before, n of them. ok is false where other programs opened or closed sockets
// meanwhile: then it is no connection's cost.
func (k *kernelMemory) by(before *kernelMemory, n int) (bytes float64, ok bool) {
	const least, most = 0.9, 2.2 // one end here, or both, and a few
	sockets := float64(k.Sockets-before.Sockets) / float64(n)
	bytes = float64(k.total()-before.total()) / float64(n)
	return bytes, sockets > least && sockets < most && bytes > 0
}

// readKernelMemory needs root for the slabs; without them the error says so.
func readKernelMemory() (kernelMemory, error) {
	k := kernelMemory{}
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return k, err
	}
	sockets, err := fs.NetSockstat()
	if err != nil {
		return k, fmt.Errorf("read the socket statistics: %w", err)
	}
	for _, p := range sockets.Protocols {
		if p.Protocol == "TCP" && p.Mem != nil {
			k.Buffers = int64(*p.Mem) * int64(os.Getpagesize())
		}
	}
	info, err := fs.SlabInfo()
	if err != nil {
		return k, fmt.Errorf("read the slab caches: %w", err)
	}
	for _, s := range info.Slabs {
		if ofConnection(s.Name) {
			k.Slab += s.ObjActive * s.ObjSize
		}
		if s.Name == "TCP" || s.Name == "TCPv6" {
			k.Sockets += s.ObjActive
		}
	}
	return k, nil
}

// ofConnection tells whether a slab cache holds what a TCP connection and its file are made of. Dentries are left out: most are of other
// files, and come and go with everything that runs.
func ofConnection(cache string) bool {
	switch cache {
	case "TCP", "TCPv6", "sock_inode_cache", "filp", "lsm_file_cache", "lsm_inode_cache", "eventpoll_epi", "eventpoll_pwq",
		"request_sock_TCP", "request_sock_TCPv6":
		return true
	}
	return false
}
