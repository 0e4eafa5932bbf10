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

// Keep lets a lab that was built with [Options.Temporary] outlive the process that built it.
func (l *Lab) Keep() error { return os.WriteFile(l.dir.path("kept"), nil, 0o600) }

// Kept reports whether any process has called [Lab.Keep].
func (l *Lab) Kept() bool { return l.dir.isKept() }

// isKept reports whether [Lab.Keep] has been called, which creates the file "kept".
func (dir labDir) isKept() bool {
	_, err := os.Lstat(dir.path("kept"))
	return !errors.Is(err, fs.ErrNotExist)
}

// Temporary reports whether this process built the lab with [Options.Temporary], and it has not been kept.
func (l *Lab) Temporary() bool {
	isCreator := l.state.Creator == os.Getpid() && l.state.CreatorNamespace == pidNamespace()
	return isCreator && !l.Kept()
}

// pidNamespace returns a string that identifies this process's PID namespace.
func pidNamespace() string {
	name, _ := os.Readlink("/proc/self/ns/pid") // empty on a kernel without PID namespaces
	return name
}

// isBeingRemoved reports whether the lab is temporary, has not been kept, and has an owner that no longer responds. The
// owner stops responding when it begins to remove its lab. The caller holds the lab's lock.
func (dir labDir) isBeingRemoved(ctx context.Context) bool {
	if s, err := dir.readState(); err != nil || s.Creator == 0 || dir.isKept() {
		return false
	}
	_, err := dir.call(ctx, controlRequest{Op: opStatus}, nil)
	return errors.Is(err, errNoOwner) && ctx.Err() == nil
}

// waitUntilAbandoned waits until the creator of a temporary lab has exited, and reports whether the lab should be
// removed. It returns false if the lab is not temporary or was kept, or if ctx ends first.
func (o *Owner) waitUntilAbandoned(ctx context.Context) bool {
	if o.state.Creator == 0 {
		return false
	}
	fd, err := unix.PidfdOpen(o.state.Creator, 0)
	if err == nil {
		defer unix.Close(fd) //nolint:errcheck // the pidfd is only polled
		err = pollUntil(ctx, func() (bool, error) {
			const pollTimeoutMs = 500
			// A pidfd becomes readable when its process exits. If Poll is interrupted, ready is not positive, and
			// pollUntil tries again.
			ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, pollTimeoutMs)
			return ready > 0, nil
		})
	}
	if err == nil || errors.Is(err, unix.ESRCH) {
		return !o.dir.isKept()
	}
	if ctx.Err() == nil {
		o.Log.Warn("cannot watch the process that built the lab", slog.Any("error", err))
	}
	return false
}

// removeLab removes the lab of this owner process. The owner leaves the lab's cgroup before the teardown, which would
// otherwise kill the owner too. The owner leaves only after taking the lab's lock, so a [Down] that gets the lock first
// still kills the owner.
func (o *Owner) removeLab(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	unlock, err := o.dir.lock(ctx, nil)
	if err != nil {
		return err
	}
	err = o.state.Cgroup.leave()
	if err == nil {
		err = o.dir.teardown(ctx)
	}
	removeLockFile := err == nil
	return errors.Join(err, unlock(removeLockFile))
}
