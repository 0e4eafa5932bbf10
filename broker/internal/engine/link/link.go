package link

import (
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Plane is a data plane that links can be opened to: kfake in this process, or an engine by address.
type Plane interface {
	// Open makes a link, without waiting. controller asks for one whose requests reach the controller.
	Open(controller bool) (Link, error)
	// Unsaved counts what could not be written to the disk, records aside: of those the plane tells itself.
	Unsaved() uint64
	// Close ends the plane; every open link answers what it has in flight with an error.
	Close() error
}

// Link carries requests to a data plane, one at a time, as a Kafka connection does.
// Its methods are called by its lessee alone, but close may be called at any time.
type Link interface {
	// Send hands req over and returns at once. answer is called exactly once, on a goroutine of the link that
	// must not be held up; the link takes the next request from within it already.
	Send(from Lessee, req kmsg.Request, answer func(kmsg.Response, error))
	// WhenIdle runs f once the last answer's function has returned: at once, or on the link's goroutine. Until then
	// the link must not go to another lessee, who would wait for that function too.
	WhenIdle(f func())
	// Alive tells whether the link may be used again.
	Alive() bool
	// Costly tells whether a new one is cheaper than keeping it: it holds much memory, or its next lessee would wait.
	Costly() bool
	// Disconnect ends the link and answers a request in flight with [ErrClosed]; a Produce may be let be answered first.
	Disconnect()
}

// Lessee is who the data plane should see at the other end of a link.
type Lessee struct {
	Addr     netip.AddrPort
	ClientID string
	Passing  bool  // the records of a Fetch answer may be overwritten once its function has returned
	Relay    Relay // takes the answer to this Fetch while it arrives; nil: nobody does
}

// Follower is a [link] that takes a Produce while another is in flight.
type Follower interface {
	// Follow is send behind the request in flight. It returns false if it did not take req, and answer is then not called.
	Follow(from Lessee, req kmsg.Request, answer func(kmsg.Response, error)) bool
}

// Relay sends the answer to a Fetch on while it arrives. Its methods are called one after another on a goroutine of the data plane;
// where the data plane closes meanwhile, also after the request was answered with an error.
type Relay interface {
	// Begin offers an answer that has begun to arrive: frame is the memory that it will fill, its length prefix first. Nothing of it may
	// be read yet, but the correlation id, at [CorrelationAt], is Begin's to set. sent is to be called once nobody reads the frame any
	// more. False: the answer is wanted whole.
	Begin(frame []byte, sent func()) bool
	// More says that the first n bytes of the frame may be read: of all but the last ones, which may be once the request is answered.
	More(n int)
	// Splices tells whether Splice may be called, once Begin was.
	Splices() bool
	// Splice sends the next n bytes out of a pipe, for which it waits until then, and returns how many it has sent; no others of the
	// frame come before the rest of them.
	Splice(pipe, n int, until time.Time) int
	// Leads tells whether clients may be led to a node.
	Leads(node int32) bool
}

// CorrelationAt is where a frame has its correlation id.
const CorrelationAt = SizePrefix
