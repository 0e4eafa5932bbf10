package netns

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// mountSysfs makes /sys show the interfaces of the calling thread's network namespace: a sysfs shows those of the
// namespace in which it was mounted. The mounts below /sys, such as cgroup2, are carried over. The thread must have
// private mounts.
func mountSysfs() error {
	var old unix.Statfs_t
	if unix.Statfs("/sys", &old) != nil || old.Type != unix.SYSFS_MAGIC {
		return nil // there is no sysfs that could show the wrong interfaces
	}
	submounts, err := openMountsInSysfs()
	defer func() {
		for _, f := range submounts {
			_ = f.Close() // opened with O_PATH, so nothing can be lost
		}
	}()
	if err != nil {
		return err
	}
	// statfs(2) and mount(2) use the same bits for these flags.
	const keptFlags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	err = unix.Mount("sysfs", "/sys", "sysfs", uintptr(old.Flags&keptFlags), "")
	// A container may forbid mounting sysfs. Showing no interfaces is better than showing the host's.
	if errors.Is(err, unix.EPERM) {
		if err = unix.Mount("none", "/sys/class/net", "tmpfs", keptFlags, ""); err == nil {
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("mount /sys: %w", err)
	}
	for _, f := range submounts {
		from := fmt.Sprintf("/proc/thread-self/fd/%d", f.Fd())
		err := unix.Mount(from, f.Name(), "", unix.MS_MOVE, "")
		if errors.Is(err, unix.EINVAL) { // In a user namespace, inherited mounts cannot be moved, so bind them instead.
			err = unix.Mount(from, f.Name(), "", unix.MS_BIND|unix.MS_REC, "")
		}
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("keep the mount %s: %w", f.Name(), err)
		}
	}
	return nil
}

// openMountsInSysfs opens the outermost mounts below /sys, so that they can be reached once /sys is covered. The caller
// closes them, also after an error.
func openMountsInSysfs() ([]*os.File, error) {
	points, err := MountsBelow("/sys")
	if err != nil {
		return nil, err
	}
	slices.Sort(points)
	var opened []*os.File
	for _, point := range points {
		containsPoint := func(f *os.File) bool { return strings.HasPrefix(point+"/", f.Name()+"/") }
		// LXC mounts the container's interfaces on /sys/devices/virtual/net, so that mount is not kept.
		if point == "/sys" || point == "/sys/devices/virtual/net" || slices.ContainsFunc(opened, containsPoint) {
			continue
		}
		f, err := os.OpenFile(point, unix.O_PATH, 0)
		if errors.Is(err, fs.ErrNotExist) { // covered by a later mount
			continue
		}
		if err != nil {
			return opened, err
		}
		opened = append(opened, f)
	}
	return opened, nil
}
