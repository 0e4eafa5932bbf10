package testenv

import (
	"errors"
	"net"
	"strconv"
	"syscall"
	"testing"
)

func TestAFreePortIsKeptForItsServer(t *testing.T) {
	// Among 900 ports that the kernel draws from about 14,000, one would all but certainly repeat if they were released.
	const count = 900
	NeedDescriptors(t, 2*count)
	taken := map[int]bool{}
	for range count {
		port := FreePort(t)
		if taken[port] {
			t.Fatalf("FreePort() = %d twice", port)
		}
		taken[port] = true
	}
	address := "127.0.0.1:" + strconv.Itoa(FreePort(t))
	if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("Dial(%s) without a server = %v, want ECONNREFUSED", address, err)
	}
	server, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("Listen(%s) = %v, want a listener", address, err)
	}
	server.Close()
}
