package netns

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// runOnDisposableThread runs f on a locked OS thread that exits when f returns, so f may leave it in any namespace. It
// never uses the main thread, because /proc/self describes that thread and Go cannot terminate it.
func runOnDisposableThread(f func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // A thread that is still locked exits with its goroutine.
		if unix.Gettid() != unix.Getpid() {
			result <- f()
			return
		}
		defer runtime.UnlockOSThread()
		// This is the main thread. Retry while it stays locked, so that the next goroutine runs on another thread.
		result <- runOnDisposableThread(f)
	}()
	return <-result
}
