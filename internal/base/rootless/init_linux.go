package rootless

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const (
	// initName is the program name of process 1. Its arguments are the number of the control socket and the command line.
	initName = "brokerlab-init"
	// statusUnknown is the exit status where the command has none.
	statusUnknown = 2
	// anyChild selects all children in wait4(2). Those of process 1 include every orphan.
	anyChild = -1
)

// IsInit reports whether [Run] started this process, which must then call [Init].
func IsInit() bool { return os.Getpid() == 1 && len(os.Args) > 2 && os.Args[0] == initName }

// Init is the life of process 1. It returns the command's exit status.
func Init() int {
	fd, err := strconv.Atoi(os.Args[1])
	if err != nil {
		return statusUnknown
	}
	unix.CloseOnExec(fd)
	control := os.NewFile(uintptr(fd), "control")
	catchSignals() // and drop them: a signal to all processes must leave the command time to finish
	command, err := startCommand(os.Args[2:])
	if err != nil {
		_, _ = control.WriteString(err.Error()) // the caller may have exited
		return statusUnknown
	}
	if unix.Shutdown(fd, unix.SHUT_WR) != nil {
		return statusUnknown
	}
	go deliverSignals(control, command)
	return await(command, anyChild)
}

func startCommand(args []string) (pid int, _ error) {
	if err := mountProc(); err != nil {
		return 0, err
	}
	if err := Shadow("/run", "brokerlab"); err != nil {
		return 0, err
	}
	if err := os.Mkdir(Dir, 0o700); err != nil {
		return 0, err
	}
	pid, err := startSelf(args, nil)
	if err != nil {
		return 0, err
	}
	// For a JVM that is process 1 of a nested namespace, jattach writes to /proc/1/cwd if it can, and only otherwise to the right /tmp.
	return pid, os.Chdir("/proc")
}
