package rootless

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// mountProc makes /proc show the processes of this PID namespace.
func mountProc() error {
	var old unix.Statfs_t
	if err := unix.Statfs("/proc", &old); err != nil {
		return fmt.Errorf("read the mount options of /proc: %w", err)
	}
	// A user namespace must keep the host's options for access times.
	atime := uintptr(old.Flags & (unix.MS_NOATIME | unix.MS_NODIRATIME))
	if old.Flags&(unix.ST_NOATIME|unix.ST_RELATIME) == 0 {
		atime |= unix.MS_STRICTATIME
	}
	if err := unix.Mount("proc", "/proc", "proc", atime|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	return nil
}

// Shadow covers dir with a tmpfs, so that new entries are private and end with the calling thread's mount namespace. The present
// entries stay visible, except those that match a pattern of hide.
func Shadow(dir string, hide ...string) error {
	covered, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer covered.Close() //nolint:errcheck // only read
	entries, err := covered.ReadDir(0)
	if err != nil {
		return err
	}
	if err := unix.Mount("brokerlab", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	for _, entry := range entries {
		if matchesAny(entry.Name(), hide) {
			continue
		}
		from := fmt.Sprintf("/proc/thread-self/fd/%d/%s", covered.Fd(), entry.Name())
		to := filepath.Join(dir, entry.Name())
		err := carryOver(from, to, entry.Type())
		unreachable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)
		if err != nil && !unreachable {
			return fmt.Errorf("keep %s visible: %w", to, err)
		}
	}
	return nil
}

func matchesAny(name string, patterns []string) bool {
	for _, pattern := range patterns {
		if matches, _ := filepath.Match(pattern, name); matches { // the patterns are constants
			return true
		}
	}
	return false
}

// carryOver makes a directory entry of this kind appear at another path.
func carryOver(from, to string, kind fs.FileMode) error {
	if kind == fs.ModeSymlink {
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	}
	var err error
	if kind.IsDir() {
		err = os.Mkdir(to, 0o700)
	} else {
		err = os.WriteFile(to, nil, 0o600)
	}
	if err != nil {
		return err
	}
	return unix.Mount(from, to, "", unix.MS_BIND|unix.MS_REC, "")
}
