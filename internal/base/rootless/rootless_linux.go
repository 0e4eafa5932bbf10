package rootless

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// Dir is a directory in memory that exists only in the namespaces of [Run].
const Dir = "/run/brokerlab.rootless"

// failure holds the error that [Failure] returns.
var failure atomic.Value //nolint:gochecknoglobals // the error applies to the whole process

// Inside reports whether this process is the command of [Run], or descends from it.
func Inside() bool {
	_, err := os.Stat(Dir)
	return err == nil
}

// Lacks returns what this process lacks to build a lab without [Run], or "".
func Lacks() string {
	switch missing := MissingCapabilities(); {
	case Inside():
		return ""
	case os.Geteuid() != 0:
		return "root"
	case len(missing) > 0:
		return strings.Join(missing, ", ")
	case !mayCreateCgroups():
		return "a writable cgroup v2"
	}
	return ""
}

// MissingCapabilities returns the capabilities that labs need and the calling thread lacks.
func MissingCapabilities() (missing []string) {
	for _, c := range []struct {
		bit  int
		name string
	}{{unix.CAP_SYS_ADMIN, "CAP_SYS_ADMIN"}, {unix.CAP_NET_ADMIN, "CAP_NET_ADMIN"}, {unix.CAP_KILL, "CAP_KILL"}} {
		if !hasCapability(c.bit) {
			missing = append(missing, c.name)
		}
	}
	return missing
}

// hasCapability takes one of the first 32 capabilities.
func hasCapability(bit int) bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[0].Effective&(1<<bit) != 0
}

// InUserNamespace reports whether this process is outside the machine's initial user namespace.
func InUserNamespace() bool {
	const initial = 0xEFFFFFFD // PROC_USER_INIT_INO
	var ns unix.Stat_t
	return unix.Stat("/proc/self/ns/user", &ns) == nil && ns.Ino != initial
}

func mayCreateCgroups() bool {
	mounts, _ := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup2")) // after an error, a lab could not find them either
	return slices.ContainsFunc(mounts, func(m *mountinfo.Info) bool {
		isVisible := unix.Access(m.Mountpoint+"/cgroup.controllers", unix.F_OK) == nil // a later mount may hide it
		return isVisible && unix.Access(m.Mountpoint, unix.W_OK) == nil
	})
}

// TempDir is [os.TempDir], except in the namespaces of [Run]: there it is [Dir], which not even SIGKILL leaves behind.
func TempDir() string {
	if Inside() {
		return Dir
	}
	return os.TempDir()
}

// Failure returns the error of this process's call of [Run], or nil.
func Failure() error {
	err, _ := failure.Load().(error)
	return err
}

// fail explains why the namespaces could not be set up, and records that for [Failure].
func fail(cause error) error {
	what, remedy := obstacle(!errors.Is(cause, errNotCreated))
	needed := "root"
	if os.Geteuid() == 0 {
		needed = "more privileges"
	}
	err := fmt.Errorf("labs need %s or a user namespace, and %s (%w): %s", needed, what, cause, remedy)
	failure.Store(err)
	return err
}
