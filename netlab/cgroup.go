package netlab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// cgroup is the path of a directory in the cgroup v2 hierarchy or, in a rootless lab, of a plain directory below
// [emulatedRoot].
type cgroup string

// cgroupRoot returns the mount point of cgroup v2, which hybrid machines have in addition to v1. It prefers a mount of
// the whole hierarchy to one of a subtree. In a rootless lab it returns [emulatedRoot].
func cgroupRoot() (string, error) {
	if rootless.Inside() {
		return emulatedRoot, nil
	}
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup2"))
	if err != nil {
		return "", fmt.Errorf("find cgroup v2: %w", err)
	}
	mounts = slices.DeleteFunc(mounts, func(m *mountinfo.Info) bool { // Skip mounts that are hidden by a later mount.
		_, statErr := os.Stat(filepath.Join(m.Mountpoint, "cgroup.controllers"))
		return statErr != nil
	})
	if len(mounts) == 0 {
		return "", errors.New("cgroup v2 is not mounted, and a lab needs it to stop its processes: run mount -t cgroup2 none /sys/fs/cgroup")
	}
	fullMount := slices.IndexFunc(mounts, func(m *mountinfo.Info) bool { return m.Root == "/" })
	if fullMount < 0 {
		return mounts[0].Mountpoint, nil
	}
	return mounts[fullMount].Mountpoint, nil
}

// child returns the cgroup with this name directly below c. It does not create it.
func (c cgroup) child(name string) cgroup { return cgroup(filepath.Join(string(c), name)) }

// Names of the cgroups in a lab that do not belong to a node. They begin with a dot, so they cannot collide with the
// name of a node.
const (
	ownerCgroup = ".owner"
	execCgroup  = ".exec" // for programs started by "brokerlab lab exec"
)

// createAll creates the cgroup and any missing parents.
func (c cgroup) createAll() error {
	const maxTries = 100
	err := fs.ErrNotExist // lets the loop run the first time
	// Retry, because another lab that is going down may remove the shared parent.
	for try := 0; try < maxTries && errors.Is(err, fs.ErrNotExist); try++ {
		err = os.MkdirAll(string(c), 0o755) //nolint:gosec // cgroups are world-readable
	}
	if err != nil {
		return fmt.Errorf("create cgroup: %w", err)
	}
	return nil
}

func (c cgroup) exists() bool {
	_, err := os.Stat(string(c))
	return err == nil
}

// create creates the cgroup if it does not exist. It does not create parents, so that it cannot re-create the cgroup of
// a lab that is going down.
func (c cgroup) create() error {
	if err := os.Mkdir(string(c), 0o755); err != nil && !errors.Is(err, fs.ErrExist) { //nolint:gosec // cgroups are world-readable
		return fmt.Errorf("create cgroup: %w", err)
	}
	return nil
}

// createUnique creates a cgroup below c whose name is prefix followed by a random string.
func (c cgroup) createUnique(prefix string) (cgroup, error) {
	dir, err := os.MkdirTemp(string(c), prefix)
	if err != nil {
		return "", fmt.Errorf("create cgroup: %w", err)
	}
	return cgroup(dir), nil
}

// destroy kills the processes of the cgroup and removes it, even if ctx has ended.
func (c cgroup) destroy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return errors.Join(c.kill(ctx), c.remove(ctx))
}

// start starts cmd in the cgroup. If the cgroup is emulated with a plain directory, as in a rootless lab, the calling
// thread must have its own mount namespace.
func (c cgroup) start(cmd *exec.Cmd) error {
	if c.isEmulated() {
		if err := c.markThread(); err != nil {
			return err
		}
		return cmd.Start()
	}
	dir, err := os.Open(string(c))
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // the descriptor is only needed to start the process
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.UseCgroupFD = true
	cmd.SysProcAttr.CgroupFD = int(dir.Fd())
	return cmd.Start()
}

// startOwner starts a lab's owner process in the cgroup. The owner shares the caller's mounts, so in an emulated cgroup
// its working directory marks it as a member.
func (c cgroup) startOwner(cmd *exec.Cmd) error {
	if c.isEmulated() {
		cmd.Dir = string(c)
		return cmd.Start()
	}
	return c.start(cmd)
}

// leave moves the calling process, which is a lab's owner, out of the lab's cgroup c. It joins the root cgroup or, if
// that fails, the parent cgroup of all labs. To leave an emulated cgroup, it changes its working directory.
func (c cgroup) leave() error {
	if c.isEmulated() {
		return os.Chdir("/")
	}
	labsDir := filepath.Dir(string(c))
	if cgroup(filepath.Dir(labsDir)).join() == nil {
		return nil
	}
	return cgroup(labsDir).join() // fallback: the root cgroup of a container may refuse processes
}

// join moves the calling process into the cgroup. If the cgroup is emulated, it moves only the calling thread, which
// must have private mounts.
func (c cgroup) join() error {
	if c.isEmulated() {
		return c.markThread()
	}
	// In cgroup.procs, PID 0 stands for the writing process.
	if err := os.WriteFile(filepath.Join(string(c), "cgroup.procs"), []byte("0"), 0); err != nil {
		return fmt.Errorf("join cgroup: %w", err)
	}
	return nil
}

// subtree returns the cgroup and all cgroups below it, children before their parents.
func (c cgroup) subtree() ([]cgroup, error) {
	var groups []cgroup
	err := filepath.WalkDir(string(c), func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && d.IsDir() {
			groups = append([]cgroup{cgroup(path)}, groups...)
		}
		return err
	})
	return groups, err
}

// pids returns the IDs of the processes in the cgroup and in those below it.
func (c cgroup) pids() ([]int, error) {
	groups, err := c.subtree()
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, group := range groups {
		text, err := os.ReadFile(filepath.Join(string(group), "cgroup.procs"))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
			continue // the cgroup has just been removed
		}
		if errors.Is(err, unix.EOPNOTSUPP) {
			continue // The cgroup is threaded, and a cgroup above it lists its processes.
		}
		if err != nil {
			return nil, err
		}
		for line := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(line); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids, nil
}

// kill kills every process in the cgroup and below it, and waits until none is left. It returns nil if the cgroup does
// not exist.
func (c cgroup) kill(ctx context.Context) error {
	if !c.exists() {
		return nil
	}
	if c.isEmulated() {
		return c.killMembers(ctx)
	}
	err := os.WriteFile(filepath.Join(string(c), "cgroup.kill"), []byte("1"), 0)
	if err != nil && c.exists() { // another process may have just removed it
		return fmt.Errorf("kill the processes of %s: %w", c, err)
	}
	return pollUntil(ctx, func() (bool, error) {
		pids, err := c.pids()
		return len(pids) == 0, err
	})
}

// remove deletes the cgroup and those below it. Their processes must have been killed.
func (c cgroup) remove(ctx context.Context) error {
	return pollUntil(ctx, func() (bool, error) {
		groups, err := c.subtree()
		if err != nil {
			return false, err
		}
		for _, group := range groups {
			err := os.Remove(string(group))
			if errors.Is(err, unix.EBUSY) {
				return false, nil // its last process is still exiting
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return false, fmt.Errorf("remove cgroup: %w", err)
			}
		}
		return true, nil
	})
}

// pollUntil calls check until it returns true or an error, or ctx ends. The pause between calls grows from 1 ms to 20
// ms.
func pollUntil(ctx context.Context, check func() (bool, error)) error {
	return wait.Until(ctx, time.Millisecond, 20*time.Millisecond, check)
}

// setFrozen freezes or thaws all processes of the cgroup, and waits until that has taken effect.
func (c cgroup) setFrozen(ctx context.Context, frozen bool) error {
	if c.isEmulated() {
		return c.setMembersFrozen(ctx, frozen)
	}
	value := "0"
	if frozen {
		value = "1"
	}
	if err := os.WriteFile(filepath.Join(string(c), "cgroup.freeze"), []byte(value), 0); err != nil {
		return err
	}
	return pollUntil(ctx, func() (bool, error) {
		events, err := os.ReadFile(filepath.Join(string(c), "cgroup.events"))
		return strings.Contains(string(events), "frozen "+value), err
	})
}
