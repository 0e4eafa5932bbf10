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

// mountSysfs makes /sys show the interfaces of the calling thread's network namespace. A sysfs shows the interfaces of
// the namespace in which it was mounted, so this mounts a new one, and carries over the mounts below /sys, such as
// cgroup2. If that is not permitted, it hides /sys/class/net instead. The thread must have private mounts.
func mountSysfs() error {
	var currentSysfs unix.Statfs_t
	if unix.Statfs("/sys", &currentSysfs) != nil || currentSysfs.Type != unix.SYSFS_MAGIC {
		return nil // there is no sysfs that could show the wrong interfaces
	}
	submounts, err := openMountsInSysfs()
	defer func() {
		for _, f := range submounts {
			_ = f.Close() // opened with O_PATH, so a failed Close loses no data
		}
	}()
	if err != nil {
		return err
	}
	// statfs(2) and mount(2) use the same bits for these flags.
	const keptFlags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	err = unix.Mount("sysfs", "/sys", "sysfs", uintptr(currentSysfs.Flags&keptFlags), "")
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
		source := fmt.Sprintf("/proc/thread-self/fd/%d", f.Fd())
		err := unix.Mount(source, f.Name(), "", unix.MS_MOVE, "")
		if errors.Is(err, unix.EINVAL) { // In a user namespace, inherited mounts cannot be moved, so bind them instead.
			err = unix.Mount(source, f.Name(), "", unix.MS_BIND|unix.MS_REC, "")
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
		// Skip /sys itself, and mounts inside one that is already open. Also skip /sys/devices/virtual/net, on which
		// LXC mounts the container's own interfaces.
		if point == "/sys" || point == "/sys/devices/virtual/net" || slices.ContainsFunc(opened, containsPoint) {
			continue
		}
		f, err := os.OpenFile(point, unix.O_PATH, 0)
		if errors.Is(err, fs.ErrNotExist) { // The mount point is hidden by a later mount.
			continue
		}
		if err != nil {
			return opened, err
		}
		opened = append(opened, f)
	}
	return opened, nil
}
