package netlab

import (
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/rootless"
)

// isolateJVM gives a JVM of a rootless lab its own /tmp. It names files there after its PID, which is not unique outside the lab's PID
// namespace, and leaves them when it is killed. The calling thread must be in the node's namespaces, and end after starting cmd.
func isolateJVM(cmd *exec.Cmd) error {
	// jcmd looks into that /tmp only if the JVM has its own PID namespace, and no capabilities.
	cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWPID
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil {
		return os.NewSyscallError("prctl", err)
	}
	if err := sysctl("ipv4/ip_unprivileged_port_start", "0"); err != nil { // in place of CAP_NET_BIND_SERVICE
		return err
	}
	return rootless.Shadow("/tmp", "hsperfdata_*", ".java_pid*", ".attach_pid*", ".brokerlab-*")
}
