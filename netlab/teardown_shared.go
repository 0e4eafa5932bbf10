package netlab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// killShared ends the lab's processes in a cgroup without an ID, which a lab of the same name in another container may use too.
// It reports whether other processes remain there.
func (h home) killShared(ctx context.Context, group cgroup) (othersRemain bool, err error) {
	folder, err := os.Stat(string(h))
	if err != nil {
		return false, err
	}
	err = until(ctx, func() (bool, error) {
		pids, failed := group.pids()
		others := 0
		for _, pid := range pids {
			other, killErr := h.killUnlessOther(pid, folder)
			failed = errors.Join(failed, killErr)
			if other {
				others++
			}
		}
		othersRemain = others > 0
		return others == len(pids), failed
	})
	if err == nil && othersRemain && !h.disowned(ctx) {
		err = errors.New("its processes run in another container: run the command where brokerlab lab up ran")
	}
	return othersRemain, err
}

// killUnlessOther kills a process that finds this folder at the lab's path. It reports whether the process is another container's.
func (h home) killUnlessOther(pid int, folder fs.FileInfo) (other bool, _ error) {
	if pid == outsidePID {
		return true, nil
	}
	process, err := os.FindProcess(pid) // a pidfd, so that the signal goes to the process that was examined
	if err != nil {
		return false, err
	}
	defer process.Release() //nolint:errcheck // only a descriptor
	root := fmt.Sprintf("/proc/%d/root", pid)
	theirs, err := os.Stat(root + string(h))
	_, rootErr := os.Stat(root)
	switch {
	case errors.Is(rootErr, fs.ErrNotExist), errors.Is(rootErr, unix.ESRCH):
		return false, nil // it is exiting
	case errors.Is(err, fs.ErrNotExist):
		return rootErr == nil, nil
	case err != nil:
		return false, fmt.Errorf("cannot tell whether process %d belongs to the lab; if it does, end it and try again: %w", pid, err)
	case !os.SameFile(folder, theirs):
		return true, nil
	}
	if err := process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return false, fmt.Errorf("kill process %d: %w", pid, err)
	}
	return false, nil
}
