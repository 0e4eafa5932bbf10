package netlab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// teardown kills the lab's processes, and removes its links, mounts, cgroups and directory. The caller holds the lab's
// lock.
func (dir labDir) teardown(ctx context.Context) error {
	entries, err := dir.readJournal()
	if err != nil {
		return err
	}
	// Kill the processes first, or they could create new files and mounts during the removal.
	var groups []cgroup
	for _, entry := range entries {
		if entry.Do != journalCgroup {
			continue
		}
		group := cgroup(entry.Path)
		err = group.kill(ctx)
		if err != nil {
			return err
		}
		groups = append(groups, group)
	}
	dir.deleteLinks()
	err = dir.unmount()
	if err != nil {
		return err
	}
	for _, g := range groups {
		err = g.remove(ctx)
		if err != nil {
			return err
		}
		_ = os.Remove(filepath.Dir(string(g))) // removes the parent cgroup if no other lab is left in it
	}
	return dir.removeFiles()
}

// unmount detaches all mounts below the lab's directory.
func (dir labDir) unmount() error {
	mounts, err := netns.MountsBelow(string(dir))
	if err != nil {
		return err
	}
	// Detaching a mount also detaches those below it. Unmounting these again fails with EINVAL or ENOENT.
	for _, m := range mounts {
		err = unix.Unmount(m, unix.MNT_DETACH)
		if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("unmount %s: %w", m, err)
		}
	}
	return nil
}

// removeFiles removes the lab's directory. It deletes the journal last, so that a later teardown still finds the
// journal if this process is killed partway.
func (dir labDir) removeFiles() error {
	entries, err := os.ReadDir(string(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if e.Name() == "journal" {
			continue
		}
		err = os.RemoveAll(dir.path(e.Name()))
		if err != nil {
			return err
		}
	}
	return os.RemoveAll(string(dir))
}

// deleteLinks deletes all veth pairs of the lab with one request. Otherwise the kernel would delete them with their
// namespaces some time later, and a namespace that a lingering socket keeps alive would keep its link.
func (dir labDir) deleteLinks() {
	router, err := netns.Open(dir.netnsPath(routerName))
	if err != nil {
		return // the router's namespace is not mounted here, so there is nothing to delete
	}
	defer router.Close()         //nolint:errcheck // the handle's thread exits even if Close fails
	_ = router.Do(func() error { // On failure, the links are deleted with their namespaces.
		req := nl.NewNetlinkRequest(unix.RTM_DELLINK, unix.NLM_F_ACK)
		req.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
		req.AddData(nl.NewRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(linkGroup)))
		_, err := req.Execute(unix.NETLINK_ROUTE, 0)
		return err
	})
}

// Leaks lists the files, mounts, cgroups and processes that exist for the named lab. After [Down] the list is empty,
// unless another container has a lab of that name in the same cgroup tree.
func Leaks(name string, o Options) ([]string, error) {
	groups, err := o.cgroupsNamed(name)
	if err != nil {
		return nil, err
	}
	return o.labDir(name).leaks(groups)
}

// leaks describes what still exists of the lab: its directory and lock file, its mounts, the given cgroups, and its
// processes.
func (dir labDir) leaks(groups []cgroup) ([]string, error) {
	var leaks []string
	for _, path := range []string{string(dir), dir.lockPath()} {
		if _, err := os.Lstat(path); err == nil {
			leaks = append(leaks, "file "+path)
		}
	}
	mounts, err := netns.MountsBelow(string(dir))
	if err != nil {
		return nil, err
	}
	for _, m := range mounts {
		leaks = append(leaks, "mount "+m)
	}
	for _, group := range groups {
		if group.exists() {
			leaks = append(leaks, "cgroup "+string(group))
		}
	}
	processes, err := findLabProcesses(dir, groups)
	if err != nil {
		return nil, err
	}
	for _, description := range processes {
		leaks = append(leaks, "process "+description)
	}
	return leaks, nil
}

// findLabProcesses returns "PID: command line" for each process that has the lab's directory in its command line, or is
// in one of groups.
func findLabProcesses(dir labDir, groups []cgroup) ([]string, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var processes []string
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		cmdline, _ := os.ReadFile("/proc/" + e.Name() + "/cmdline") // empty if the process has exited
		if len(cmdline) == 0 {
			continue // the process has exited, or is a zombie or a kernel thread
		}
		args := strings.ReplaceAll(string(cmdline), "\x00", " ") + " "
		mentionsDir := strings.Contains(args, string(dir)+"/") || strings.Contains(args, string(dir)+" ")
		inCgroup := slices.ContainsFunc(groups, func(group cgroup) bool { return group.hasProcess(pid) })
		if mentionsDir || inCgroup {
			processes = append(processes, e.Name()+": "+strings.TrimSpace(args))
		}
	}
	return processes, nil
}
