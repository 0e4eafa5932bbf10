package interrupt

import (
	"os"
	"syscall"
	"unsafe"
)

// action is the kernel's struct sigaction, which this package only saves and restores. The zero value is SIG_DFL.
// Package os/signal cannot set that: [os/signal.Reset] leaves Go's handler in place.
type action [4]uint64

// currentActions returns the actions of the signals. It returns none in the first process of a PID namespace, such as a
// container's, where the kernel drops a signal that has no handler.
func currentActions(signals []os.Signal) map[syscall.Signal]action {
	if os.Getpid() == 1 {
		return nil
	}
	actions := map[syscall.Signal]action{}
	for _, s := range signals {
		number, _ := s.(syscall.Signal)
		var current action
		if sigaction(number, nil, &current) == 0 {
			actions[number] = current
		}
	}
	return actions
}

func setAction(number syscall.Signal, next action) {
	_ = sigaction(number, &next, nil) // the same call has succeeded in currentActions
}

func sigaction(number syscall.Signal, next, previous *action) syscall.Errno {
	const maskBytes = 8
	_, _, errno := syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(number),
		uintptr(unsafe.Pointer(next)), uintptr(unsafe.Pointer(previous)), maskBytes, 0, 0) //nolint:gosec // no library has this call
	return errno
}
