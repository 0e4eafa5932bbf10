package kit

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
)

// FreePort takes ports from this range. The kernel's ephemeral ports are above it and the ports of the guides are below
// it. So a restarted broker finds its port still free, and so does a guide that another test runs at the same time.
const (
	firstPort = 30_000
	portCount = 2700
	blockSize = 100
)

// ports records the blocks of ports that this process has claimed. Test packages run in parallel processes, so a port
// that is free now may be taken before a broker binds it. To prevent that, each process uses only its own blocks of the
// range.
var ports struct { //nolint:gochecknoglobals // all tests of a process must share one set of claims
	sync.Mutex
	claims []*os.File // one locked file per claimed block; the locks end with the process
	owned  []int
	next   int
}

// FreePort returns a TCP port that is not in use on any address of this machine. Other test processes of the same user
// do not get that port, provided that they have the same temporary directory, which holds the lock files. FreePort
// returns the same port again only after it has gone through all ports that this process can claim. It panics if no
// port is free.
func FreePort() int {
	ports.Lock()
	defer ports.Unlock()
	for range 2 * portCount {
		if ports.next == len(ports.owned) && !claimBlock() {
			ports.next = 0
		}
		port := ports.owned[ports.next]
		ports.next++
		if canListen(port) {
			return port
		}
	}
	panic(fmt.Sprintf("there is no free port from %d to %d", firstPort, firstPort+portCount))
}

// canListen reports whether a port is free, by listening on it for a moment.
func canListen(port int) bool {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	if err != nil {
		return false
	}
	// A child process that starts now holds the socket until its exec, so Close alone would leave it listening.
	socket, err := l.SyscallConn()
	if err == nil {
		err = socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) }) // only Linux supports this
	}
	return errors.Join(err, l.Close()) == nil
}

// claimBlock claims a block of ports that no process holds yet, by locking the block's file, and reports whether there
// was such a block. It panics if all blocks belong to other processes, or if the lock files cannot be created.
func claimBlock() bool {
	dir := filepath.Join(os.TempDir(), "brokerlab-test-ports-"+strconv.Itoa(os.Getuid()))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		panic(fmt.Sprintf("claim ports: %v", err))
	}
	for first := firstPort; first < firstPort+portCount; first += blockSize {
		f, err := os.OpenFile(filepath.Join(dir, strconv.Itoa(first)), os.O_CREATE|os.O_RDONLY, 0o600)
		if err != nil {
			panic(fmt.Sprintf("claim ports: %v", err))
		}
		if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
			_ = f.Close()
			continue
		}
		ports.claims = append(ports.claims, f)
		for offset := range blockSize {
			ports.owned = append(ports.owned, first+offset)
		}
		return true
	}
	if len(ports.owned) == 0 {
		panic(fmt.Sprintf("other processes hold all ports from %d to %d", firstPort, firstPort+portCount))
	}
	return false
}
