package rootless

import (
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

// Needed reports whether this process must call [Run] to build a lab. So must user ID 0 of a user namespace, as in a
// rootless container, unless it may create cgroups.
func Needed() bool {
	switch {
	case Inside():
		return false
	case os.Geteuid() != 0:
		return true
	}
	return InUserNamespace() && !mayCreateCgroups()
}

// InUserNamespace reports whether this process is outside the machine's initial user namespace.
func InUserNamespace() bool {
	const initial = 0xEFFFFFFD // PROC_USER_INIT_INO
	var ns unix.Stat_t
	return unix.Stat("/proc/self/ns/user", &ns) == nil && ns.Ino != initial
}

func mayCreateCgroups() bool {
	mounts, _ := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup2")) // after an error, a lab could not find them either
	return slices.ContainsFunc(mounts, func(m *mountinfo.Info) bool { return unix.Access(m.Mountpoint, unix.W_OK) == nil })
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
	err := fmt.Errorf("labs need root or a user namespace, and %s (%w): run the command with sudo", obstacle(), cause)
	failure.Store(err)
	return err
}

// obstacle names what is known to prevent the use of a user namespace.
func obstacle() string {
	for _, setting := range []struct{ name, forbids string }{
		{"user.max_user_namespaces", "0"},
		{"kernel.unprivileged_userns_clone", "0"},
		{"kernel.apparmor_restrict_unprivileged_userns", "1"},
	} {
		value, _ := os.ReadFile("/proc/sys/" + strings.ReplaceAll(setting.name, ".", "/")) // not every kernel has it
		if strings.TrimSpace(string(value)) == setting.forbids {
			return fmt.Sprintf("%s=%s forbids one", setting.name, setting.forbids)
		}
	}
	if _, err := unix.Getxattr("/proc/self/exe", "security.capability", nil); err == nil {
		return "a binary with file capabilities (setcap) cannot use one"
	}
	return "this machine or container does not allow one"
}
