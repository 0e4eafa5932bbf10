package harness

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// rootLacks returns what root lacks to build a lab, or "". It does not ask the binary under test, whose defect would
// then skip the tests.
func rootLacks() string {
	if fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0); err == nil {
		_, err = unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
		_ = unix.Close(fd)
		if errors.Is(err, unix.ENOPROTOOPT) {
			return "Linux 5.14 or later"
		}
	}
	const needed = 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_NET_ADMIN
	var sets [2]unix.CapUserData
	_ = unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]) // an error leaves them empty
	hasCapabilities := sets[0].Effective&needed == needed
	namespace, err := os.Readlink("/proc/self/ns/user")
	isHostsRoot := err != nil || namespace == "user:[4026531837]" // PROC_USER_INIT_INO
	hasCgroup2 := unix.Access("/sys/fs/cgroup/cgroup.procs", unix.W_OK) == nil ||
		unix.Access("/sys/fs/cgroup/unified/cgroup.procs", unix.W_OK) == nil
	if hasCapabilities && isHostsRoot && hasCgroup2 {
		return ""
	}
	return "the host's root privileges and cgroup v2: start the container with --privileged"
}
