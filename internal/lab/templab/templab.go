// Package templab names the temporary labs that a process builds for one run, and removes such labs if they were left
// behind. It also says what the lab of a Go test needs and depends on.
package templab

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/netlab"
)

// Kind is the first word of a lab's name, such as spec or bench.
type Kind string

// Name returns the name of the nth lab of a process in the caller's PID namespace.
func (k Kind) Name(pid int, n int64) string {
	return fmt.Sprintf("%s-%d-%d%s", k, pid, n, namespaceSuffix())
}

// namespaceSuffix ends the names of labs that were built in this PID namespace. Containers that share the directory of labs use the
// same PIDs, and cannot see whether each other's processes have exited. The host's names have no suffix.
func namespaceSuffix() string {
	const host = 0xEFFFFFFC // PROC_PID_INIT_INO
	var ns unix.Stat_t
	if err := unix.Stat("/proc/self/ns/pid", &ns); err != nil || ns.Ino == host { // an error: the kernel has no PID namespaces
		return ""
	}
	return fmt.Sprintf("-%d", ns.Ino)
}

// Exited reports whether no process has this ID.
func Exited(pid int) bool { return errors.Is(unix.Kill(pid, 0), unix.ESRCH) }

// Remove removes the labs of the processes for which ended is true. Labs that were kept stay, and so do those of other PID namespaces.
func (k Kind) Remove(ctx context.Context, ended func(pid int) bool) error {
	names, err := netlab.List(netlab.Options{})
	if err != nil {
		return err
	}
	pattern := regexp.MustCompile(`^` + string(k) + `-(\d+)-\d+` + namespaceSuffix() + `$`)
	var errs []error
	for _, name := range names {
		match := pattern.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		if pid, err := strconv.Atoi(match[1]); err != nil || !ended(pid) {
			continue
		}
		if lab, err := netlab.Open(name, netlab.Options{}); err == nil && lab.Kept() {
			continue
		}
		if err := netlab.Down(ctx, name, netlab.Options{}); err != nil && !errors.Is(err, netlab.ErrNoLab) {
			errs = append(errs, fmt.Errorf("remove leftover lab %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
