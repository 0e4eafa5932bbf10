package fidelity

import (
	"os/exec"
	"syscall"
)

// killOnParentExit makes the kernel kill the command when the test process dies, because a killed test runs no
// cleanups.
func killOnParentExit(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
