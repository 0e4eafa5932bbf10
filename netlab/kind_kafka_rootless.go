package netlab

import (
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/rootless"
)

// isolateJVM gives a JVM in a rootless lab its own /tmp. The JVM names files there after its PID, which is not unique
// outside the lab's PID namespace, and leaves them behind when it is killed. The calling thread must be in the node's
// namespaces, and must exit after starting cmd.
func isolateJVM(cmd *exec.Cmd) error {
	// jcmd looks in the JVM's private /tmp only if the JVM has its own PID namespace and no capabilities, so arrange
	// both.
	cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWPID
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil {
		return os.NewSyscallError("prctl", err)
	}
	// The JVM no longer inherits CAP_NET_BIND_SERVICE, so allow it to bind ports below 1024 without that capability.
	if err := writeSysctl("ipv4/ip_unprivileged_port_start", "0"); err != nil {
		return err
	}
	return rootless.Shadow("/tmp", "hsperfdata_*", ".java_pid*", ".attach_pid*", ".brokerlab-*")
}
