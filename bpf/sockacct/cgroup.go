package sockacct

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// ErrNoCgroup2 is returned if no cgroup2 hierarchy is mounted.
var ErrNoCgroup2 = errors.New("no cgroup2 hierarchy is mounted: mount one with `mount -t cgroup2 none /sys/fs/cgroup`")

// Cgroup2 returns the mount point of the root of the cgroup2 hierarchy. On a system that also mounts cgroup v1, that is
// often not /sys/fs/cgroup. If only subtrees are mounted, as in a container, it returns the top of the cgroup
// namespace, or else the first subtree. [IsRootCgroup] distinguishes these from the root.
func Cgroup2() (string, error) {
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup2"))
	if err != nil {
		return "", fmt.Errorf("find cgroup2: %w", err)
	}
	var subtree string
	for _, m := range mounts {
		if !isCgroup2(m.Mountpoint) {
			continue // a later mount hides this one
		}
		if IsRootCgroup(m.Mountpoint) {
			return m.Mountpoint, nil
		}
		if subtree == "" || m.Root == "/" {
			subtree = m.Mountpoint // remember a subtree, in case the root is not mounted
		}
	}
	if subtree == "" {
		return "", ErrNoCgroup2
	}
	return subtree, nil
}

// IsRootCgroup reports whether dir is the root of the whole cgroup2 hierarchy. The top of a cgroup namespace is also
// mounted as "/", but it has the file cgroup.events, which the real root lacks.
func IsRootCgroup(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "cgroup.events"))
	return errors.Is(err, os.ErrNotExist) && isCgroup2(dir)
}

func isCgroup2(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && int64(st.Type) == unix.CGROUP2_SUPER_MAGIC //nolint:unconvert // the type of st.Type depends on the architecture
}
