// Package nonblock makes raw system calls on non-blocking descriptors, without notifying Go's scheduler. An ordinary
// system call wakes the runtime's monitor thread, which then polls every 20 µs and can cost more than the call itself.
// A garbage collection has to wait for a raw call to return, so each call should move a few megabytes at most.
package nonblock

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Read calls read(2), unless p is empty.
func Read(fd int, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	return syscallResult(unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))) //nolint:gosec // the length is passed with the pointer
}

// Write calls write(2), unless p is empty.
func Write(fd int, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	return syscallResult(unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))) //nolint:gosec // the length is passed with the pointer
}

// Splice calls splice(2) without blocking, at the current offsets of both descriptors.
func Splice(from, to, n int) (int, error) {
	return syscallResult(unix.RawSyscall6(unix.SYS_SPLICE, uintptr(from), 0, uintptr(to), 0, uintptr(n), unix.SPLICE_F_NONBLOCK))
}

// PollEpoll calls epoll_pwait(2) with a zero timeout, so it never blocks.
func PollEpoll(epoll int, events []unix.EpollEvent) (int, error) {
	return syscallResult(unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)) //nolint:gosec // the length is passed with the pointer
}

// syscallResult converts the results of a raw system call to a count and an error. The count is -1 on error.
func syscallResult(n, _ uintptr, err unix.Errno) (int, error) {
	if err != 0 {
		return -1, err
	}
	return int(n), nil
}
