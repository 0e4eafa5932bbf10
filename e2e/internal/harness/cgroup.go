package harness

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Container is a cgroup of the test's own.
type Container struct{ mount, Dir string }

// NewContainer creates an empty cgroup, which is removed when t ends.
func NewContainer(t *testing.T) Container {
	t.Helper()
	mount, _, _ := strings.Cut(MustRun(t, "", "findmnt", "-n", "-t", "cgroup2", "-o", "TARGET"), "\n")
	dir, err := os.MkdirTemp(mount, "brokerlab-e2e-") //nolint:usetesting // this creates a cgroup, so t.TempDir does not fit
	Must(t, err)
	t.Cleanup(func() { kit.Eventually(t, "the cgroup is removed", func() bool { return os.Remove(dir) == nil }) })
	return Container{mount, dir}
}

// InNamespace is a command prefix: the program runs in the cgroup, which is the top of its cgroup namespace.
func (c Container) InNamespace() []string {
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec unshare -Cm sh -c 'umount "$0" && mount -t cgroup2 none "$0" && exec "$@"' "$@"`, c.Dir, c.mount}
}

// OnlyMounted is a command prefix: the program stays in its cgroup, and only the container's is mounted.
func (c Container) OnlyMounted() []string {
	return []string{"unshare", "-m", "sh", "-c", `m=$1; shift; mount --bind "$0" "$m" && exec "$@"`, c.Dir, c.mount}
}

// Below lists the cgroups below the container's, parents first.
func (c Container) Below() (dirs []string) {
	_ = filepath.WalkDir(c.Dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != c.Dir {
			dirs = append(dirs, path)
		}
		return nil
	})
	return dirs
}
