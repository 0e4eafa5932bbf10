package configpush

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// event is a request that a client wrote, or a response that it read.
type event struct {
	// connection numbers the client's connections from 0, in the order in which they were opened.
	connection int
	apiKey     int16
	isResponse bool
}

// String describes the event for a failure message. It names the connection unless that is the first.
func (e event) String() string {
	text := kmsg.NameForKey(e.apiKey)
	if e.apiKey == keyPushConfig {
		text = "PushConfig"
	}
	if e.isResponse {
		text += " response"
	}
	if e.connection > 0 {
		text += fmt.Sprintf(" on connection %d", e.connection+1)
	}
	return text
}

// recorder records a client's requests and responses on all of its connections. It is safe for concurrent use.
type recorder struct {
	mu              sync.Mutex
	connectionCount int
	events          []event
}

// wrap returns a connection that records the traffic of conn.
func (r *recorder) wrap(conn net.Conn) net.Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.connectionCount++
	return &recordedConn{Conn: conn, recorder: r, index: r.connectionCount - 1, requestKeys: map[int32]int16{}}
}

// recordedConn is a connection that reassembles the Kafka frames in both directions, and adds an event to its recorder
// for each complete frame.
type recordedConn struct {
	net.Conn

	recorder    *recorder
	index       int
	requestKeys map[int32]int16 // API keys by correlation ID
	// partialRequest and partialResponse buffer the bytes of frames that are not complete yet.
	partialRequest, partialResponse []byte
}

// Write records an event for each request that b completes, and then writes b to the connection. A request frame starts
// with its length (4 bytes), API key (2), version (2) and correlation ID (4).
func (c *recordedConn) Write(b []byte) (int, error) {
	c.recorder.mu.Lock()
	c.partialRequest = append(c.partialRequest, b...)
	const keyOffset, correlationIDOffset, headerSize = 4, 8, 12
	for len(c.partialRequest) >= headerSize && len(c.partialRequest) >= frameSize(c.partialRequest) {
		key := int16(binary.BigEndian.Uint16(c.partialRequest[keyOffset:]))
		correlationID := int32(binary.BigEndian.Uint32(c.partialRequest[correlationIDOffset:]))
		c.requestKeys[correlationID] = key
		c.recorder.events = append(c.recorder.events, event{connection: c.index, apiKey: key})
		c.partialRequest = c.partialRequest[frameSize(c.partialRequest):]
	}
	c.recorder.mu.Unlock()
	return c.Conn.Write(b)
}

// Read reads from the connection, and records an event for each response that the new bytes complete. A response frame
// starts with its length (4 bytes) and correlation ID (4).
func (c *recordedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.recorder.mu.Lock()
	defer c.recorder.mu.Unlock()
	c.partialResponse = append(c.partialResponse, b[:n]...)
	const correlationIDOffset, headerSize = 4, 8
	for len(c.partialResponse) >= headerSize && len(c.partialResponse) >= frameSize(c.partialResponse) {
		correlationID := int32(binary.BigEndian.Uint32(c.partialResponse[correlationIDOffset:]))
		key := c.requestKeys[correlationID]
		c.recorder.events = append(c.recorder.events, event{connection: c.index, apiKey: key, isResponse: true})
		c.partialResponse = c.partialResponse[frameSize(c.partialResponse):]
	}
	return n, err
}

// frameSize returns the size of the frame that starts in buf, including its four-byte length field.
func frameSize(buf []byte) int { return 4 + int(binary.BigEndian.Uint32(buf)) }

// allEvents returns a copy of the events recorded so far, in order.
func (r *recorder) allEvents() []event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}

// pushCount returns how many PushConfig requests the client has sent.
func (r *recorder) pushCount() int {
	n := 0
	for _, e := range r.allEvents() {
		if e.apiKey == keyPushConfig && !e.isResponse {
			n++
		}
	}
	return n
}
