package netlab

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Keep lets a lab of [Options.Temporary] outlive the process that built it.
func (l *Lab) Keep() error { return os.WriteFile(l.home.path("kept"), nil, 0o600) }

// Kept reports whether any process has called [Lab.Keep].
func (l *Lab) Kept() bool { return l.home.kept() }

func (h home) kept() bool {
	_, err := os.Lstat(h.path("kept"))
	return !errors.Is(err, fs.ErrNotExist)
}

// Temporary reports whether this process built the lab with [Options.Temporary].
func (l *Lab) Temporary() bool {
	return l.state.Creator == os.Getpid() && l.state.CreatorNamespace == pidNamespace()
}

// pidNamespace identifies this process's PID namespace.
func pidNamespace() string {
	name, _ := os.Readlink("/proc/self/ns/pid") // a kernel without PID namespaces has none
	return name
}

// ending reports whether the owner of a temporary lab has stopped serving in order to remove it. The caller holds the lab's lock.
func (h home) ending(ctx context.Context) bool {
	if s, err := h.readState(); err != nil || s.Creator == 0 || h.kept() {
		return false
	}
	_, err := h.call(ctx, request{Op: opStatus}, nil)
	return errors.Is(err, errNoOwner) && ctx.Err() == nil
}

// abandoned waits until the creator of a temporary lab has exited, and reports whether the lab is to be removed. It returns false
// for other labs, and when ctx ends.
func (o *Owner) abandoned(ctx context.Context) bool {
	if o.state.Creator == 0 {
		return false
	}
	fd, err := unix.PidfdOpen(o.state.Creator, 0)
	if err == nil {
		defer unix.Close(fd) //nolint:errcheck // only polled
		err = until(ctx, func() (bool, error) {
			const milliseconds = 500
			ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, milliseconds) // interrupted: poll again
			return ready > 0, nil
		})
	}
	if err == nil || errors.Is(err, unix.ESRCH) {
		return !o.home.kept()
	}
	if ctx.Err() == nil {
		o.Log.Warn("cannot watch the process that built the lab", slog.Any("error", err))
	}
	return false
}

// removeLab removes the owner's own lab. The owner leaves the lab's cgroup only with the lock, so another [Down] still kills it.
func (o *Owner) removeLab(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	unlock, err := o.home.lock(ctx, nil)
	if err != nil {
		return err
	}
	err = o.state.Cgroup.leave()
	if err == nil {
		err = o.home.teardown(ctx)
	}
	return errors.Join(err, unlock(err == nil))
}
