//go:build !linux

package interrupt

import (
	"os"
	"syscall"
)

// action is unused: on other systems, only C code can take a signal from Go's handler.
type action struct{}

func currentActions([]os.Signal) map[syscall.Signal]action { return nil }

func setAction(syscall.Signal, action) {}
