package configpush

import (
	"encoding/binary"
	"net"
	"slices"
	"sync"
)

// event is a request that a client wrote, or a response that it read.
type event struct {
	connection int
	key        int16
	isResponse bool
}

// recorder records a client's requests and responses on all of its connections. It is safe for concurrent use.
type recorder struct {
	mu          sync.Mutex
	connections int
	events      []event
}

// wrap returns a connection that records the traffic of conn.
func (r *recorder) wrap(conn net.Conn) net.Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.connections++
	return &recordedConn{Conn: conn, recorder: r, number: r.connections - 1, requestKeys: map[int32]int16{}}
}

// recordedConn is a connection that reassembles the Kafka frames in each direction and adds an event for each to its
// recorder.
type recordedConn struct {
	net.Conn

	recorder    *recorder
	number      int
	requestKeys map[int32]int16 // API keys by correlation ID
	// written and read buffer the incomplete frame of each direction.
	written, read []byte
}

func (c *recordedConn) Write(b []byte) (int, error) {
	c.recorder.mu.Lock()
	c.written = append(c.written, b...)
	for len(c.written) >= 12 && len(c.written) >= 4+int(binary.BigEndian.Uint32(c.written)) {
		key := int16(binary.BigEndian.Uint16(c.written[4:]))
		c.requestKeys[int32(binary.BigEndian.Uint32(c.written[8:]))] = key
		c.recorder.events = append(c.recorder.events, event{c.number, key, false})
		c.written = c.written[4+int(binary.BigEndian.Uint32(c.written)):]
	}
	c.recorder.mu.Unlock()
	return c.Conn.Write(b)
}

func (c *recordedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.recorder.mu.Lock()
	defer c.recorder.mu.Unlock()
	c.read = append(c.read, b[:n]...)
	for len(c.read) >= 8 && len(c.read) >= 4+int(binary.BigEndian.Uint32(c.read)) {
		key := c.requestKeys[int32(binary.BigEndian.Uint32(c.read[4:]))]
		c.recorder.events = append(c.recorder.events, event{c.number, key, true})
		c.read = c.read[4+int(binary.BigEndian.Uint32(c.read)):]
	}
	return n, err
}

func (r *recorder) allEvents() []event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}

// pushes returns how many PushConfig requests the client has sent.
func (r *recorder) pushes() int {
	n := 0
	for _, e := range r.allEvents() {
		if e.key == keyPushConfig && !e.isResponse {
			n++
		}
	}
	return n
}
