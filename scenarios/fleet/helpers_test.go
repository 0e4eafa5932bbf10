package fleet_test

import (
	"runtime"

	"golang.org/x/sys/unix"
)

const errAddrNotAvail = unix.EADDRNOTAVAIL

// dumpStacks fills b with the stacks of all goroutines, and returns the number of bytes written.
func dumpStacks(b []byte) int { return runtime.Stack(b, true) }
