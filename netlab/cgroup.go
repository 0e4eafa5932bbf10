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

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/internal/rootless"
)

// cgroup is a folder of the unified hierarchy, or one below [emulatedRoot].
type cgroup string

// cgroupRoot finds where cgroup v2 is mounted; hybrid machines have it beside v1. It prefers a mount of the whole hierarchy.
func cgroupRoot() (string, error) {
	if rootless.Inside() {
		return emulatedRoot, nil
	}
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup2"))
	if err != nil {
		return "", fmt.Errorf("find cgroup v2: %w", err)
	}
	mounts = slices.DeleteFunc(mounts, func(m *mountinfo.Info) bool { // covered by a later mount
		_, hidden := os.Stat(filepath.Join(m.Mountpoint, "cgroup.controllers"))
		return hidden != nil
	})
	if len(mounts) == 0 {
		return "", errors.New("cgroup v2 is not mounted, and a lab needs it to stop its processes: run mount -t cgroup2 none /sys/fs/cgroup")
	}
	whole := slices.IndexFunc(mounts, func(m *mountinfo.Info) bool { return m.Root == "/" })
	return mounts[max(whole, 0)].Mountpoint, nil
}

// node is the cgroup of one node; names of nodes cannot begin with a dot, so the lab's own have one.
func (c cgroup) node(name string) cgroup { return cgroup(filepath.Join(string(c), name)) }

// The cgroups of a lab that are no node's.
const (
	ownerCgroup = ".owner"
	execCgroup  = ".exec" // programs of lab exec
)

// make creates the cgroup and the ones above it.
func (c cgroup) make() error {
	err := fs.ErrNotExist
	for try := 0; try < 100 && errors.Is(err, fs.ErrNotExist); try++ { // another lab that ends may remove the ones above
		err = os.MkdirAll(string(c), 0o755) //nolint:gosec // cgroups are for everybody to see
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

// makeIn creates the cgroup, but not the ones above it: those of a lab that is going down stay away.
func (c cgroup) makeIn() error {
	if err := os.Mkdir(string(c), 0o755); err != nil && !errors.Is(err, fs.ErrExist) { //nolint:gosec // as in make
		return fmt.Errorf("create cgroup: %w", err)
	}
	return nil
}

// makeUnique creates a cgroup below c, with a new name that has this prefix.
func (c cgroup) makeUnique(prefix string) (cgroup, error) {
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

// start starts a program in the cgroup. For an emulated one, the calling thread must have private mounts.
func (c cgroup) start(cmd *exec.Cmd) error {
	if c.emulated() {
		if err := c.markThread(); err != nil {
			return err
		}
		return cmd.Start()
	}
	dir, err := os.Open(string(c))
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // only needed for the start
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.UseCgroupFD = true
	cmd.SysProcAttr.CgroupFD = int(dir.Fd())
	return cmd.Start()
}

// startOwner is start for a lab's owner, which shares the caller's mounts.
func (c cgroup) startOwner(cmd *exec.Cmd) error {
	if c.emulated() {
		cmd.Dir = string(c)
		return cmd.Start()
	}
	return c.start(cmd)
}

// leave moves the calling owner out of the cgroup of its lab.
func (c cgroup) leave() error {
	if c.emulated() {
		return os.Chdir("/")
	}
	labs := filepath.Dir(string(c))
	if cgroup(filepath.Dir(labs)).join() == nil {
		return nil
	}
	return cgroup(labs).join() // the root cgroup of a container may refuse processes
}

// join moves the calling process into the cgroup. An emulated one takes only the calling thread, which must have private mounts.
func (c cgroup) join() error {
	if c.emulated() {
		return c.markThread()
	}
	if err := os.WriteFile(filepath.Join(string(c), "cgroup.procs"), []byte("0"), 0); err != nil {
		return fmt.Errorf("join cgroup: %w", err)
	}
	return nil
}

// all lists the cgroup and those below it, the deepest first.
func (c cgroup) all() ([]cgroup, error) {
	var all []cgroup
	err := filepath.WalkDir(string(c), func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && d.IsDir() {
			all = append([]cgroup{cgroup(path)}, all...)
		}
		return err
	})
	return all, err
}

// outsidePID is what a cgroup lists for a process outside the reader's PID namespace. To kill(2), it means the caller's process group.
const outsidePID = 0

// pids lists the processes in the cgroup and below it.
func (c cgroup) pids() ([]int, error) {
	all, err := c.all()
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, one := range all {
		text, err := os.ReadFile(filepath.Join(string(one), "cgroup.procs"))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
			continue // removed meanwhile
		}
		if errors.Is(err, unix.EOPNOTSUPP) {
			continue // a threaded cgroup: the one above it lists its processes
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

// kill ends every process in the cgroup and below it, and returns when none is left. A cgroup that does not exist
// has none.
func (c cgroup) kill(ctx context.Context) error {
	if !c.exists() {
		return nil
	}
	if c.emulated() {
		return c.killMembers(ctx)
	}
	err := os.WriteFile(filepath.Join(string(c), "cgroup.kill"), []byte("1"), 0)
	oneByOne := errors.Is(err, fs.ErrNotExist) // before Linux 5.14
	if err != nil && !oneByOne {
		return fmt.Errorf("kill the processes of %s: %w", c, err)
	}
	return until(ctx, func() (bool, error) {
		pids, err := c.pids()
		if oneByOne {
			for _, pid := range pids {
				if pid == outsidePID {
					return false, fmt.Errorf("kill the processes of %s: they run in another container", c)
				}
				if killed := unix.Kill(pid, unix.SIGKILL); killed != nil && !errors.Is(killed, unix.ESRCH) {
					return false, fmt.Errorf("kill process %d: %w", pid, killed)
				}
			}
		}
		return len(pids) == 0, err
	})
}

// remove deletes the cgroup and those below it, which must have no processes.
func (c cgroup) remove(ctx context.Context) error {
	return until(ctx, func() (bool, error) {
		all, err := c.all()
		if err != nil {
			return false, err
		}
		for _, one := range all {
			err := os.Remove(string(one))
			if errors.Is(err, unix.EBUSY) {
				return false, nil // its last process is still on its way out
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return false, fmt.Errorf("remove cgroup: %w", err)
			}
		}
		return true, nil
	})
}

// until asks done again and again, ever more slowly, until it says yes or fails or ctx ends.
func until(ctx context.Context, done func() (bool, error)) error {
	return wait.Until(ctx, time.Millisecond, 50*time.Millisecond, done)
}

// freeze returns once all processes of the cgroup are frozen, or thawed.
func (c cgroup) freeze(ctx context.Context, frozen bool) error {
	if c.emulated() {
		return c.freezeMembers(ctx, frozen)
	}
	value := "0"
	if frozen {
		value = "1"
	}
	if err := os.WriteFile(filepath.Join(string(c), "cgroup.freeze"), []byte(value), 0); err != nil {
		return err
	}
	return until(ctx, func() (bool, error) {
		events, err := os.ReadFile(filepath.Join(string(c), "cgroup.events"))
		return strings.Contains(string(events), "frozen "+value), err
	})
}
