package netlab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// killShared kills the lab's processes in a cgroup that has no ID in its name, as created by releases up to 0.3.0. A
// lab of the same name in another container may use the same cgroup, and othersRemain reports whether processes of
// another container remain. If such processes remain and this lab's owner is still alive, the lab itself runs in
// another container, and killShared returns an error.
func (dir labDir) killShared(ctx context.Context, group cgroup) (othersRemain bool, err error) {
	dirInfo, err := os.Stat(string(dir))
	if err != nil {
		return false, err
	}
	err = pollUntil(ctx, func() (bool, error) {
		pids, errs := group.pids()
		foreignCount := 0
		for _, pid := range pids {
			isForeign, killErr := dir.killUnlessForeign(pid, dirInfo)
			errs = errors.Join(errs, killErr)
			if isForeign {
				foreignCount++
			}
		}
		othersRemain = foreignCount > 0
		return foreignCount == len(pids), errs
	})
	if err == nil && othersRemain && dir.waitForOwner(ctx) {
		err = errors.New("its processes run in another container: run the command where brokerlab lab up ran")
	}
	return othersRemain, err
}

// killUnlessForeign kills a process if it belongs to this lab, and otherwise reports whether it belongs to another
// container. A process belongs to this lab if the lab's path, resolved from the process's root, leads to the directory
// that dirInfo describes.
func (dir labDir) killUnlessForeign(pid int, dirInfo fs.FileInfo) (isForeign bool, _ error) {
	if pid == outsidePID {
		return true, nil
	}
	process, err := os.FindProcess(pid) // uses a pidfd, so the signal cannot reach another process that reuses the PID
	if err != nil {
		return false, err
	}
	defer process.Release() //nolint:errcheck // only closes the pidfd
	root := fmt.Sprintf("/proc/%d/root", pid)
	dirInfoInProcess, err := os.Stat(root + string(dir))
	_, rootErr := os.Stat(root)
	switch {
	case errors.Is(rootErr, fs.ErrNotExist), errors.Is(rootErr, unix.ESRCH):
		return false, nil // the process is exiting
	case errors.Is(err, fs.ErrNotExist):
		return rootErr == nil, nil
	case err != nil:
		return false, fmt.Errorf(
			"cannot tell whether process %d belongs to the lab; if it does, end it and try again: %w", pid, err,
		)
	case !os.SameFile(dirInfo, dirInfoInProcess):
		return true, nil
	}
	if err := process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return false, fmt.Errorf("kill process %d: %w", pid, err)
	}
	return false, nil
}
