package nonblock

import (
	"errors"
	"io"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Conn is a TCP connection whose Read, Write, Splice and WriteBuffers use this package's raw system calls. Its
// goroutines still wait in Go's network poller, as for any other connection.
type Conn struct {
	*net.TCPConn

	raw syscall.RawConn
}

// Wrap wraps a [*net.TCPConn] in a [Conn]. It returns any other connection unchanged.
func Wrap(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	return &Conn{tcp, raw}
}

// Read implements [net.Conn].
func (c *Conn) Read(p []byte) (n int, err error) {
	if len(p) == 0 {
		return 0, nil
	}
	if n, err = c.callWhenReady(c.raw.Read, func(fd int) (int, error) { return Read(fd, p) }); n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements [net.Conn].
func (c *Conn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = c.callWhenReady(c.raw.Write, func(fd int) (int, error) { return Write(fd, p[written:]) })
		written += n
	}
	return written, err
}

// Splice moves up to n received bytes into a pipe, which must be empty. It blocks until at least one byte is available,
// and returns [io.ErrUnexpectedEOF] at the end of the stream.
func (c *Conn) Splice(pipe, n int) (moved int, err error) {
	moved, err = c.callWhenReady(c.raw.Read, func(fd int) (int, error) { return Splice(fd, pipe, n) })
	if moved == 0 && err == nil {
		err = io.ErrUnexpectedEOF
	}
	return moved, err
}

// WriteBuffers writes all buffers in order, using writev(2). It may modify the slice.
func (c *Conn) WriteBuffers(buffers net.Buffers) error {
	for len(buffers) > 0 {
		iovecs := toIovecs(buffers)
		if len(iovecs) == 0 {
			return nil
		}
		n, err := c.callWhenReady(c.raw.Write, func(fd int) (int, error) {
			return syscallResult(unix.RawSyscall(unix.SYS_WRITEV, uintptr(fd), uintptr(unsafe.Pointer(&iovecs[0])), uintptr(len(iovecs)))) //nolint:gosec // the length is passed with the pointer
		})
		if err != nil {
			return err
		}
		buffers = skipBytes(buffers, n)
	}
	return nil
}

// toIovecs converts the first 64 non-empty buffers to iovecs.
func toIovecs(buffers net.Buffers) []unix.Iovec {
	const maxIovecs = 64
	iovecs := make([]unix.Iovec, 0, min(len(buffers), maxIovecs))
	for _, p := range buffers {
		if len(p) > 0 && len(iovecs) < maxIovecs {
			v := unix.Iovec{Base: &p[0]}
			v.SetLen(len(p))
			iovecs = append(iovecs, v)
		}
	}
	return iovecs
}

// skipBytes returns buffers without its first n bytes. It may modify the slice.
func skipBytes(buffers net.Buffers, n int) net.Buffers {
	for len(buffers) > 0 && n >= len(buffers[0]) {
		n -= len(buffers[0])
		buffers = buffers[1:]
	}
	if n > 0 {
		buffers[0] = buffers[0][n:]
	}
	return buffers
}

// callWhenReady runs the system call in the call parameter. After EINTR it retries immediately. After EAGAIN it waits
// until the descriptor is ready, and then retries. The ready parameter is the Read or Write method of a
// [syscall.RawConn]. n is never negative.
func (*Conn) callWhenReady(ready func(func(uintptr) bool) error, call func(fd int) (int, error)) (n int, err error) {
	var callErr error
	err = ready(func(fd uintptr) bool {
		n, callErr = call(int(fd))
		for errors.Is(callErr, unix.EINTR) {
			n, callErr = call(int(fd))
		}
		return !errors.Is(callErr, unix.EAGAIN)
	})
	if err == nil {
		err = callErr
	}
	return max(n, 0), err
}
