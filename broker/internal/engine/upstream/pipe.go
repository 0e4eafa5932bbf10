package upstream

import (
	"errors"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

const (
	// minSpliceSize is the number of bytes from which splicing is worth its system calls.
	minSpliceSize = 64 << 10
	// pipeSize is the requested capacity of a pipe. It is the most that Linux allows unprivileged users by default
	// (fs.pipe-max-size).
	pipeSize = 1 << 20
	// maxIdlePipes bounds the number of pooled pipes. Each one holds two file descriptors.
	maxIdlePipes = 16
)

// pipe is a kernel pipe through which bytes are spliced from one socket to another without being copied.
type pipe struct{ readFD, writeFD int }

// readFull fills buf from the pipe, which must hold at least that many bytes.
func (p *pipe) readFull(buf []byte) error {
	for len(buf) > 0 {
		n, err := nonblock.Read(p.readFD, buf)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		buf = buf[max(n, 0):]
	}
	return nil
}

func (p *pipe) close() {
	_ = unix.Close(p.readFD)
	_ = unix.Close(p.writeFD)
}

// pipePool keeps pipes for reuse. The zero value is ready to use, and it is safe for concurrent use.
type pipePool struct {
	mu     sync.Mutex
	idle   []*pipe
	closed bool
}

// get returns an empty pipe, or nil if one cannot be created.
func (pool *pipePool) get() *pipe {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if n := len(pool.idle); n > 0 {
		p := pool.idle[n-1]
		pool.idle = pool.idle[:n-1]
		return p
	}
	var fds [2]int
	if unix.Pipe2(fds[:], unix.O_NONBLOCK|unix.O_CLOEXEC) != nil {
		return nil
	}
	_, _ = unix.FcntlInt(uintptr(fds[1]), unix.F_SETPIPE_SZ, pipeSize) // on failure the pipe keeps its default size
	return &pipe{readFD: fds[0], writeFD: fds[1]}
}

// put returns an empty pipe to the pool, or closes it if the pool is full or closed.
func (pool *pipePool) put(p *pipe) {
	pool.mu.Lock()
	keep := !pool.closed && len(pool.idle) < maxIdlePipes
	if keep {
		pool.idle = append(pool.idle, p)
	}
	pool.mu.Unlock()
	if !keep {
		p.close()
	}
}

// close closes the idle pipes, and makes put close the pipes that are returned later.
func (pool *pipePool) close() {
	pool.mu.Lock()
	idle := pool.idle
	pool.idle, pool.closed = nil, true
	pool.mu.Unlock()
	for _, p := range idle {
		p.close()
	}
}
