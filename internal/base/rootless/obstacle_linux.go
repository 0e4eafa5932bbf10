package rootless

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// This file says why a user namespace could not be used, and what would help.

// HowToBeRoot is the advice for a process that needs the privileges of the machine's root.
func HowToBeRoot() string {
	switch {
	case os.Geteuid() == 0 && !InUserNamespace():
		return "start the container with --privileged"
	case inContainer() && InUserNamespace() && !Inside():
		return "start the container with sudo, and with --user root --privileged"
	case inContainer():
		return "run the command with sudo, or start the container with --user root --privileged"
	}
	return "run the command with sudo"
}

func inContainer() bool {
	hasVariable := os.Getenv("container") != "" // podman's file is missing under a read-only root
	exists := func(mark string) bool { return unix.Access(mark, unix.F_OK) == nil }
	return hasVariable || slices.ContainsFunc([]string{"/run/.containerenv", "/.dockerenv"}, exists)
}

// obstacle names what is known to prevent the use of a user namespace, and the smallest change that removes it.
// wasCreated says that the namespaces were created, and could not be set up.
func obstacle(wasCreated bool) (what, remedy string) {
	for _, setting := range []struct{ name, forbids string }{
		{"user.max_user_namespaces", "0"},
		{"kernel.unprivileged_userns_clone", "0"},
		{"kernel.apparmor_restrict_unprivileged_userns", "1"},
	} {
		value, _ := os.ReadFile("/proc/sys/" + strings.ReplaceAll(setting.name, ".", "/")) // not every kernel has it
		if strings.TrimSpace(string(value)) == setting.forbids {
			return fmt.Sprintf("%s=%s forbids one", setting.name, setting.forbids), HowToBeRoot()
		}
	}
	if _, err := unix.Getxattr("/proc/self/exe", "security.capability", nil); err == nil {
		return "a binary with file capabilities (setcap) cannot use one", HowToBeRoot()
	}
	var causes, options []string
	add := func(cause, option string) {
		causes = append(causes, cause)
		options = append(options, option)
	}
	seccomp, _ := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0) // a kernel without it has no filter
	switch {
	case wasCreated:
	case os.Geteuid() == 0 && !hasCapability(unix.CAP_SETFCAP):
		add("root cannot use one without CAP_SETFCAP", "--user 1000")
	case seccomp == unix.SECCOMP_MODE_FILTER && inContainer():
		add("the container's seccomp filter forbids one", "--security-opt seccomp=unconfined")
	}
	if profile, _ := os.ReadFile("/proc/self/attr/current"); inContainer() && strings.Contains(string(profile), "(enforce)") { // no file, no AppArmor
		add("the container's AppArmor profile may forbid mounts", "--security-opt apparmor=unconfined")
	}
	if isProcMasked() {
		add("parts of /proc are masked", "--security-opt 'unmask=/proc/*' (with Docker: --security-opt systempaths=unconfined)")
	}
	if len(causes) == 0 {
		return "this machine or container does not allow one", HowToBeRoot()
	}
	remedy = "start the container with " + strings.Join(options, " ")
	if !inContainer() { // as in a systemd unit, or a pod
		remedy = HowToBeRoot() + ", or " + remedy
	}
	return strings.Join(causes, ", and "), remedy
}

// isProcMasked reports whether mounts hide parts of /proc. The kernel then refuses a user namespace a /proc of its own.
func isProcMasked() bool {
	mounts, _ := mountinfo.GetMounts(mountinfo.PrefixFilter("/proc")) // after an error, nothing is known to be masked
	return slices.ContainsFunc(mounts, func(m *mountinfo.Info) bool {
		isEmptyDirectory := strings.HasPrefix(m.Mountpoint, "/proc/sys/fs/binfmt_misc") || m.Mountpoint == "/proc/fs/nfsd"
		return m.Mountpoint != "/proc" && !isEmptyDirectory
	})
}
