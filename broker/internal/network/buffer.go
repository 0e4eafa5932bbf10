package network

import (
	"math/bits"
	"sync"
)

// Pooled buffers have sizes that are powers of two, with exponents in this range. Larger buffers are left to the
// garbage collector.
const (
	minBufferShift = 8  // 256 bytes
	maxBufferShift = 24 // 16 MiB
)

// buffer holds bytes that are being received or sent. The length of data is the filled part.
type buffer struct{ data []byte }

// bufferPool recycles buffers, so that a connection holds memory only while it has data in flight. It is safe for
// concurrent use.
type bufferPool struct {
	classes [maxBufferShift - minBufferShift + 1]sync.Pool
}

// sizeClass returns the index of the smallest size class that holds n bytes. The index is out of range if n exceeds the
// largest class.
func sizeClass(n int) int {
	shift := bits.Len(uint(max(n, 1) - 1)) // the smallest exponent for which 1<<shift >= n
	return max(shift, minBufferShift) - minBufferShift
}

// get returns an empty buffer with capacity for at least n bytes.
func (p *bufferPool) get(n int) *buffer {
	class := sizeClass(n)
	if class >= len(p.classes) {
		return &buffer{data: make([]byte, 0, n)}
	}
	if buf, ok := p.classes[class].Get().(*buffer); ok {
		return buf
	}
	return &buffer{data: make([]byte, 0, 1<<(class+minBufferShift))}
}

// put returns a buffer to the pool. No slice of the buffer may be used afterwards. put ignores a nil buffer, and a
// buffer whose capacity is not exactly a size class.
func (p *bufferPool) put(buf *buffer) {
	if buf == nil {
		return
	}
	class := sizeClass(cap(buf.data))
	if class >= len(p.classes) || cap(buf.data) != 1<<(class+minBufferShift) {
		return
	}
	buf.data = buf.data[:0]
	p.classes[class].Put(buf)
}

// append appends data to buf, which may be nil, and returns the resulting buffer. A buf that is too small is replaced
// and goes back to the pool. The capacity grows by doubling, so memory stays proportional to the bytes received.
func (p *bufferPool) append(buf *buffer, data []byte) *buffer {
	buf = p.grow(buf, len(data))
	buf.data = append(buf.data, data...)
	return buf
}

// grow returns a buffer with the contents of buf, which may be nil, and capacity for n more bytes. If buf is too small,
// it goes back to the pool.
func (p *bufferPool) grow(buf *buffer, n int) *buffer {
	if buf == nil {
		return p.get(n)
	}
	need := len(buf.data) + n
	if need <= cap(buf.data) {
		return buf
	}
	grown := p.get(max(need, 2*len(buf.data)))
	grown.data = append(grown.data, buf.data...)
	p.put(buf)
	return grown
}

// shrinkToFit returns a copy of data in a buffer of the smallest size class that fits, or nil if data is empty. data
// may be a slice of buf. If buf already has the right size class, buf is reused. Otherwise buf goes back to the pool.
func (p *bufferPool) shrinkToFit(buf *buffer, data []byte) *buffer {
	if len(data) == 0 {
		p.put(buf)
		return nil
	}
	if sizeClass(cap(buf.data)) == sizeClass(len(data)) {
		n := copy(buf.data[:cap(buf.data)], data)
		buf.data = buf.data[:n]
		return buf
	}
	fitting := p.get(len(data))
	fitting.data = append(fitting.data, data...)
	p.put(buf)
	return fitting
}
