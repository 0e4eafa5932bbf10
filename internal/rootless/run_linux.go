package rootless

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Run runs this program again in new namespaces, with the same arguments and open files, and returns its exit status. The caller
// must then exit. After an error the command has not started, and the caller may run it without privileges.
func Run() (status int, _ error) {
	status, err := run()
	if err != nil {
		return 0, fail(err)
	}
	return status, nil
}

func run() (int, error) {
	// The socket carries signal numbers to process 1, and its error back. Its end tells either side that the other has exited.
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return 0, os.NewSyscallError("socketpair", err)
	}
	unix.CloseOnExec(pair[0])
	control := os.NewFile(uintptr(pair[0]), "control")
	defer control.Close() //nolint:errcheck // process 1 has exited
	first, err := startInit(pair[1])
	_ = unix.Close(pair[1]) // process 1 has its own
	if err != nil {
		return 0, fmt.Errorf("create the namespaces: %w", err)
	}
	// Process 1 ends its side of the stream once the command has started. Until then, a signal ends this process.
	problem, _ := io.ReadAll(control) // if it was killed, its status says so
	if len(problem) == 0 {
		go sendSignals(catchSignals(), control)
	}
	status := await(first, first)
	if len(problem) > 0 {
		return 0, errors.New(string(problem))
	}
	return status, nil
}

// startInit starts process 1. It inherits control under the same number, because a fixed one could replace a file of the caller's.
func startInit(control int) (pid int, _ error) {
	return startSelf(slices.Concat([]string{initName, strconv.Itoa(control)}, os.Args), &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: os.Geteuid(), HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: os.Getegid(), HostID: os.Getegid(), Size: 1}},
		AmbientCaps: []uintptr{
			unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN, unix.CAP_KILL, unix.CAP_NET_RAW, unix.CAP_NET_BIND_SERVICE, unix.CAP_SYS_PTRACE,
		},
		// In the caller's process group, the command would get Ctrl-C twice, and a second interrupt skips its clean-up.
		Setsid: true,
	})
}

// startSelf starts this program with the environment and the inherited files of this process.
func startSelf(args []string, attributes *syscall.SysProcAttr) (pid int, _ error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	return syscall.ForkExec(self, args, &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: attributes}) //nolint:gosec // this program
}

// await collects children, selected as by wait4(2), until pid has exited. It returns the exit status as a shell does.
func await(pid, children int) int {
	const signalBase = 128
	for {
		var status unix.WaitStatus
		exited, err := unix.Wait4(children, &status, 0, nil)
		switch {
		case err != nil && !errors.Is(err, unix.EINTR):
			return statusUnknown
		case exited != pid:
		case status.Signaled():
			return signalBase + int(status.Signal())
		default:
			return status.ExitStatus()
		}
	}
}
