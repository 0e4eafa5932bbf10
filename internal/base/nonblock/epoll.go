package nonblock

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Epoll is an epoll instance that is itself registered with Go's network poller, so that waiting for its events blocks
// no thread in epoll_wait.
type Epoll struct {
	FD   int
	File *os.File        // owns FD; its read deadline ends a wait
	Raw  syscall.RawConn // to wait for events, call Raw.Read with a function that calls [PollEpoll]
}

// NewEpoll creates an epoll instance.
func NewEpoll() (Epoll, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return Epoll{}, fmt.Errorf("create epoll: %w", err)
	}
	if err = unix.SetNonblock(fd, true); err != nil {
		return Epoll{}, errors.Join(fmt.Errorf("set up epoll: %w", err), unix.Close(fd))
	}
	e := Epoll{FD: fd, File: os.NewFile(uintptr(fd), "epoll")}
	if e.Raw, err = e.File.SyscallConn(); err == nil {
		err = e.File.SetReadDeadline(time.Time{}) // fails if Go's poller could not register the file
	}
	if err != nil {
		return Epoll{}, errors.Join(fmt.Errorf("wait for epoll: %w", err), e.File.Close())
	}
	return e, nil
}
