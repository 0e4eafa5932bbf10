package network

import (
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The descriptor number of a closed eventfd is reused by the next open file. A late wake-up would write eight bytes
// into that file, which could be a client's socket.
func TestStoppedLoopIsNeverWoken(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16)) // more threads than CPUs, so that the kernel preempts them
	s := New(Options{Handler: &echoHandler{}})
	for round := range 3000 {
		lp, err := newLoop(s, &listener{server: s}, 0)
		if err != nil {
			t.Fatal(err)
		}
		// With a deadline in the past, each wait returns immediately, so the loop keeps parking and waking up.
		if err = lp.epoll.File.SetReadDeadline(time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
		s.running.Add(1)
		var wakers sync.WaitGroup
		for range 4 {
			wakers.Go(func() {
				for range 20 {
					lp.wake()
				}
				lp.stop()
			})
		}
		lp.run()
		// two new descriptors, which get the numbers that the loop's epoll instance and eventfd had
		var reusedFDs [2]int
		for i := range reusedFDs {
			if reusedFDs[i], err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
				t.Fatal(err)
			}
		}
		wakers.Wait()
		for _, fd := range reusedFDs {
			if _, err = unix.Read(fd, make([]byte, 8)); !errors.Is(err, unix.EAGAIN) {
				t.Errorf("round %d: read of a file that was opened after the loop ended = %v, want EAGAIN", round, err)
			}
			_ = unix.Close(fd)
		}
	}
}
