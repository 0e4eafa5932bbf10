package testenv

import (
	"syscall"
	"testing"
)

// FreePort returns a port of 127.0.0.1 on which a server with SO_REUSEADDR can listen, as all of Go's do. Until tb ends,
// a socket stays bound to the port without listening. The kernel therefore gives it to no other test, and refuses
// connections while there is no server.
func FreePort(tb testing.TB) int {
	tb.Helper()
	must := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatalf("reserve a port: %v", err)
		}
	}
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	must(err)
	syscall.CloseOnExec(socket)
	tb.Cleanup(func() { _ = syscall.Close(socket) })
	must(syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	must(syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(socket)
	must(err)
	address, _ := bound.(*syscall.SockaddrInet4) // the type of an AF_INET socket's address
	return address.Port
}
