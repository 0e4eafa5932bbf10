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

var errNotCreated = errors.New("create the namespaces")

// Run runs this program again in new namespaces, with the same arguments and open files, and returns its exit status. The caller
// must then exit. After an error the command has not started, and the caller may run it without privileges.
// Otherwise Run calls started as soon as it has.
func Run(started func()) (status int, _ error) {
	status, err := run(started)
	if err != nil {
		return 0, fail(err)
	}
	return status, nil
}

// run starts process 1 in new namespaces, relays signals to it, and returns its exit status. It returns an error if the
// command could not be started.
func run(started func()) (int, error) {
	// The socket pair carries signal numbers to process 1, and a startup error back. It also lets either side detect
	// that the other has exited.
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return 0, os.NewSyscallError("socketpair", err)
	}
	unix.CloseOnExec(pair[0])
	control := os.NewFile(uintptr(pair[0]), "control")
	defer control.Close() //nolint:errcheck // nothing is left to send when this function returns
	initPID, err := startInit(pair[1])
	_ = unix.Close(pair[1]) // process 1 has inherited its own copy of this end
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errNotCreated, err)
	}
	// Process 1 shuts down its sending side once the command has started. Signals are relayed only after that, so an
	// earlier signal terminates this process.
	startError, _ := io.ReadAll(control) // if process 1 was killed, its exit status shows that
	if len(startError) == 0 {
		go sendSignals(catchSignals(), control)
		started()
	}
	status := await(initPID, initPID) // wait for process 1, and reap no other child
	if len(startError) > 0 {
		return 0, errors.New(string(startError))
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

// startSelf starts another instance of this program. The child inherits the environment, the standard streams, and any
// other descriptors that are not closed on exec.
func startSelf(args []string, attributes *syscall.SysProcAttr) (pid int, _ error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	return syscall.ForkExec(self, args, &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: attributes}) //nolint:gosec // the executable is this program itself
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
