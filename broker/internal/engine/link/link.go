package link

import (
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Backend is the server that processes an engine's requests: kfake in this process, or an upstream cluster.
type Backend interface {
	// Open returns a new connection without waiting for the network. With toController, its requests reach the
	// controller.
	Open(toController bool) (Conn, error)
	// Close shuts the backend down. Requests in flight fail with an error.
	Close() error
}

// Conn is a connection to a [Backend]. It carries one request at a time, as a Kafka connection does. Only the client
// that holds the connection may use it, except that Disconnect may be called at any time.
type Conn interface {
	// Send sends req without waiting for the response. callback is called exactly once, on another goroutine, and must
	// not block. It may send the next request on this connection.
	Send(caller Caller, req kmsg.Request, callback func(kmsg.Response, error))
	// WhenIdle calls f as soon as no response callback is running: immediately, or on the callback's goroutine after
	// the callback returns. The connection must not go to another client until then, because the new client would have
	// to wait for the callback.
	WhenIdle(f func())
	// Alive reports whether the connection can take another request.
	Alive() bool
	// ShouldDiscard reports whether the connection should be closed rather than pooled, because it holds large buffers
	// or its next request would be delayed.
	ShouldDiscard() bool
	// Disconnect closes the connection. A request in flight fails with [ErrClosed], but an implementation may let a
	// write complete first.
	Disconnect()
}

// Caller describes the client on whose behalf a request is sent, and how it wants to receive a Fetch response.
type Caller struct {
	Addr     netip.AddrPort
	ClientID string
	// BorrowsRecords lets the connection reuse the memory of a Fetch response's records after the callback returns.
	BorrowsRecords bool
	Relay          Relay // receives a large Fetch response while it arrives; may be nil
}

// Pipeliner is a [Conn] that accepts a Produce request while another one is in flight.
type Pipeliner interface {
	// SendPipelined sends req behind the request in flight. If it returns false, req was not sent and callback is not
	// called.
	SendPipelined(caller Caller, req kmsg.Request, callback func(kmsg.Response, error)) bool
}

// Relay streams a Fetch response to a client while the response is still arriving. Its methods are called sequentially
// on a goroutine of the backend. If the connection is closed in the meantime, they may still be called after the
// request has failed.
type Relay interface {
	// Begin offers the relay a response that has started to arrive. frame is the buffer that the response will fill,
	// starting with the length prefix. The relay must not read the buffer yet, but may set the correlation ID at
	// [CorrelationAt]. If it accepts, it must call release when it no longer uses the buffer. Begin returns false to
	// decline, and the response is then read whole and passed to the callback.
	Begin(frame []byte, release func()) bool
	// More announces that the first n bytes of the frame may be read. n never includes the last byte: the rest of the
	// frame may be read once the request's callback is called.
	More(n int)
	// Splices reports whether the relay supports Splice. It is called after Begin.
	Splices() bool
	// Splice sends the next n bytes of the response to the client from a pipe, given by the descriptor of its read end.
	// It waits for the client until deadline at most, and returns the number of bytes sent. The backend copies the
	// unsent bytes into the frame, and they are the next ones that the client must get.
	Splice(pipe, n int, deadline time.Time) int
	// Leads reports whether the response may direct the client to this node as its preferred read replica.
	Leads(node int32) bool
}

// CorrelationAt is the offset of the correlation ID in a response frame.
const CorrelationAt = SizePrefix
