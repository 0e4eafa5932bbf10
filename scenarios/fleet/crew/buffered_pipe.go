package crew

import (
	"bytes"
	"errors"
	"sync"
)

// bufferedPipe is an in-memory pipe whose writes never block. A write that would leave more than maxBuffered bytes
// unread fails and closes the pipe. It is safe for concurrent use.
type bufferedPipe struct {
	mu      sync.Mutex // guards the following fields
	changed *sync.Cond
	buf     bytes.Buffer
	err     error // returned by Read once the buffer is empty; nil while the pipe is open
}

// maxBuffered limits the unread bytes in a pipe. It is enough for the records of several hundred thousand clients.
const maxBuffered = 256 << 20

var errBufferFull = errors.New("more than 256 MiB of unread data")

func newBufferedPipe() *bufferedPipe {
	p := &bufferedPipe{}
	p.changed = sync.NewCond(&p.mu)
	return p
}

// Write appends b to the buffer without blocking. It fails if the pipe is closed or would overflow.
func (p *bufferedPipe) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil && p.buf.Len()+len(b) > maxBuffered {
		p.err = errBufferFull
		p.changed.Broadcast()
	}
	if p.err != nil {
		return 0, p.err
	}
	defer p.changed.Broadcast()
	return p.buf.Write(b)
}

// Read blocks until the pipe has data or is closed.
func (p *bufferedPipe) Read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.buf.Len() == 0 && p.err == nil {
		p.changed.Wait()
	}
	if p.buf.Len() == 0 {
		return 0, p.err
	}
	return p.buf.Read(b)
}

// closeWithError closes the pipe. After the buffered bytes, Read returns err. If the pipe is closed already, it keeps
// its first error.
func (p *bufferedPipe) closeWithError(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
		p.changed.Broadcast()
	}
}
