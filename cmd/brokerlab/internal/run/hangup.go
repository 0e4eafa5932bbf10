//go:build linux

package run

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// endOnHangup turns SIGHUP into SIGTERM, so that a run whose terminal closes still removes its lab. Under nohup it does nothing.
func endOnHangup() (stop func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return func() {}
	}
	hangup, release := signal.NotifyContext(context.Background(), syscall.SIGHUP)
	cancel := context.AfterFunc(hangup, func() { _ = syscall.Kill(os.Getpid(), syscall.SIGTERM) }) // this process exists
	return func() {
		cancel()
		release()
	}
}
