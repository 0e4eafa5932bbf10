package tunlink

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// timer is a timerfd. Go's own timers fire up to a millisecond late, which would double a round-trip time of 2 ms.
type timer struct {
	file *os.File
	fd   int
}

func newTimer() (*timer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	return &timer{os.NewFile(uintptr(fd), "timer"), fd}, nil
}

// set makes wait return after d, or immediately if d is not positive. It replaces an earlier setting.
func (t *timer) set(d time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(max(d, 1)))} // a value of 0 would disarm the timer
	_ = unix.TimerfdSettime(t.fd, 0, &spec, nil)                          // fails only for invalid arguments
}

// wait blocks until the timer fires. It returns an error once the timer is closed.
func (t *timer) wait() error {
	var expirations [8]byte
	_, err := t.file.Read(expirations[:])
	return err
}
