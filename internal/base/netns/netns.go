// Package netns creates, opens and enters Linux network namespaces. It is the only package in brokerlab that locks OS
// threads.
//
// [Create] creates a namespace and bind-mounts it on a path, so that it exists without a process in it. The kernel
// frees it once that path is unmounted and nothing else, such as a socket, refers to it. [Open] returns a [Handle],
// which has a goroutine locked to an OS thread that enters the namespace and never leaves it. [Handle.Do] runs a
// function on that thread.
//
// A socket stays in the namespace in which it was created, so a client needs the thread only for [Handle.Socket]. Any
// goroutine can then bind and connect the socket, and a pending connection occupies no thread.
//
// The package never changes the namespace of a thread that other goroutines will run on: a thread that has entered a
// namespace exits with the goroutine that locked it.
package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	cni "github.com/containernetworking/plugins/pkg/ns"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// ErrClosed is wrapped by the errors that a [Handle] returns after [Handle.Close].
var ErrClosed = errors.New("namespace handle is closed")

// Create creates a network namespace for each path, in order, and bind-mounts it on that path. The path must not exist,
// but its directory must. If setup is not nil, it is called inside each new namespace with the index of its path.
//
// Create uses a single thread, which exits when it returns. For parallelism, call it from several goroutines. After an
// error, the caller must unmount the namespaces that were already created. Create needs CAP_SYS_ADMIN.
func Create(paths []string, setup func(i int) error) error {
	return runOnDisposableThread(func() error {
		for i, path := range paths {
			if err := createAndBind(path); err != nil {
				return fmt.Errorf("create namespace %s: %w", path, err)
			}
			if setup == nil {
				continue
			}
			if err := setup(i); err != nil {
				return fmt.Errorf("set up namespace %s: %w", path, err)
			}
		}
		return nil
	})
}

// Temporary calls f in a new network namespace, which is not mounted anywhere and is discarded afterwards. It needs
// CAP_SYS_ADMIN.
func Temporary(f func() error) error {
	return runOnDisposableThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		return f()
	})
}

// threadNamespace is the file of the calling thread's network namespace.
const threadNamespace = "/proc/thread-self/ns/net"

// createAndBind moves the calling thread into a new network namespace, and bind-mounts that on a new file at path.
func createAndBind(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDONLY, 0o600)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return &os.PathError{Op: "unshare", Path: threadNamespace, Err: err}
	}
	if err := unix.Mount(threadNamespace, path, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("bind: %w", err)
	}
	return nil
}

// threadIdleTime is how long a handle keeps a thread that it does not use. A thread has its own stacks, and each worker
// process of a large fleet visits hundreds of namespaces.
const threadIdleTime = 5 * time.Second

// Handle is an open network namespace, with a dedicated thread inside it while it is in use. It is safe for concurrent
// use. Calls that need the thread run one at a time.
type Handle struct {
	path       string
	ns         netns.NsHandle
	threadSlot chan struct{} // is full while the handle has a thread
	jobs       chan job
	mu         sync.RWMutex // read-locked by Do and Start while they run, write-locked by Close
	closed     bool
}

// job is a function for the handle's thread to run, with the channel that receives its error.
type job struct {
	run    func() error
	result chan<- error
}

// Open opens the network namespace at path. The handle's thread starts when it is needed.
func Open(path string) (*Handle, error) {
	if err := cni.IsNSorErr(path); err != nil {
		return nil, fmt.Errorf("open namespace: %w", err)
	}
	ns, err := netns.GetFromPath(path)
	if err != nil {
		return nil, fmt.Errorf("open namespace %s: %w", path, err)
	}
	return newHandle(path, ns), nil
}

func newHandle(path string, ns netns.NsHandle) *Handle {
	return &Handle{path: path, ns: ns, threadSlot: make(chan struct{}, 1), jobs: make(chan job)}
}

// runThread enters the namespace on a new thread, and runs first and then the handle's other jobs. It frees the
// handle's thread slot when it returns.
func (h *Handle) runThread(first job) {
	defer func() { <-h.threadSlot }()
	err := runOnDisposableThread(func() error {
		if err := netns.Set(h.ns); err != nil {
			return fmt.Errorf("enter namespace %s: %w", h.path, err)
		}
		first.result <- first.run()
		h.runJobs()
		return nil
	})
	if err != nil {
		first.result <- err
	}
}

// runJobs runs jobs until the handle is closed, or none has arrived for threadIdleTime.
func (h *Handle) runJobs() {
	idle := time.NewTimer(threadIdleTime)
	defer idle.Stop()
	for {
		select {
		case j, isOpen := <-h.jobs:
			if !isOpen {
				return
			}
			j.result <- j.run()
			idle.Reset(threadIdleTime)
		case <-idle.C:
			return
		}
	}
}

// Do runs f on the handle's thread, inside the namespace, and returns its error. Work that f moves to other goroutines,
// such as a name lookup, runs outside the namespace. f must be short, because it blocks all other users of the handle,
// and it must not call the handle's methods. An idle thread exits, so two calls may run on different threads.
func (h *Handle) Do(f func() error) error {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed {
		return fmt.Errorf("enter namespace %s: %w", h.path, ErrClosed)
	}
	result := make(chan error, 1)
	select {
	case h.jobs <- job{f, result}:
	case h.threadSlot <- struct{}{}:
		go h.runThread(job{f, result})
	}
	return <-result
}

// Socket creates a non-blocking, close-on-exec TCP socket in the namespace. family is unix.AF_INET or unix.AF_INET6.
// The caller must close the descriptor.
func (h *Handle) Socket(family int) (int, error) {
	fd := -1
	err := h.Do(func() (err error) {
		fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
		return os.NewSyscallError("socket", err)
	})
	return fd, err
}

// Cookie returns the namespace's cookie, a number that the kernel does not reuse until the machine restarts.
func (h *Handle) Cookie() (cookie uint64, err error) {
	err = h.Do(func() (err error) {
		cookie, err = ThreadCookie()
		return err
	})
	return cookie, err
}

// FD returns the namespace's file descriptor, for netlink requests that put an interface into it. It is valid until
// [Handle.Close].
func (h *Handle) FD() int { return int(h.ns) }

// Path returns the path that the handle was opened with.
func (h *Handle) Path() string { return h.path }

// Close waits for running calls, stops the thread and closes the namespace's descriptor. Further calls of Close do
// nothing.
func (h *Handle) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	h.closed = true
	close(h.jobs)
	return h.ns.Close()
}

// View describes how the file system differs from the host's for a process that [Handle.Start] starts.
type View struct {
	// Files maps a path, such as /etc/hosts, to the file to mount over it. A path that does not exist on the host is
	// skipped.
	Files map[string]string
	// Hide is a directory whose mounts are detached for the process. A private mount namespace keeps its copies of
	// mounts alive, so without Hide a broker of one lab would keep the network namespaces of all labs alive.
	Hide string
}

// Start calls startProcess on a separate thread inside the namespace. That function should start a process, or replace
// the current one with execve(2). Unless view is empty, the process gets private mounts with view applied, and its /sys
// shows the namespace's interfaces. The handle's own thread is not used, so [Handle.Do] does not have to wait.
func (h *Handle) Start(view View, startProcess func() error) error {
	h.mu.RLock() // keeps Close from closing the namespace
	defer h.mu.RUnlock()
	if h.closed {
		return fmt.Errorf("enter namespace %s: %w", h.path, ErrClosed)
	}
	return runOnDisposableThread(func() error {
		if err := netns.Set(h.ns); err != nil {
			return fmt.Errorf("enter namespace %s: %w", h.path, err)
		}
		if len(view.Files) > 0 || view.Hide != "" {
			if err := view.apply(); err != nil {
				return err
			}
		}
		return startProcess()
	})
}

// apply moves the calling thread into a private mount namespace, and sets up the view's mounts there. Processes that
// the thread starts inherit them.
func (v View) apply() error {
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("unshare mounts: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if v.Hide != "" {
		mounts, err := MountsBelow(v.Hide)
		if err != nil {
			return err
		}
		// Detaching a mount also detaches those below it. Unmounting these again fails with EINVAL or ENOENT.
		for _, m := range mounts {
			err := unix.Unmount(m, unix.MNT_DETACH)
			if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
				return fmt.Errorf("hide %s: %w", m, err)
			}
		}
	}
	for hostPath, replacement := range v.Files {
		target, err := filepath.EvalSymlinks(hostPath)
		if err != nil {
			continue // a bind mount needs an existing target
		}
		if err := unix.Mount(replacement, target, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("bind %s over %s: %w", replacement, target, err)
		}
	}
	return mountSysfs()
}

// ThreadCookie returns the cookie of the calling thread's network namespace. Call it from a function passed to
// [Handle.Do] or [Create].
func ThreadCookie() (uint64, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd) //nolint:errcheck // the socket was never used
	cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
	return cookie, os.NewSyscallError("getsockopt SO_NETNS_COOKIE", err)
}
