package network

import (
	"net/netip"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// ClosedHistorySize is the number of closed connections that a server keeps in its history.
const ClosedHistorySize = 4096

// Closed is the record of a closed connection or of a refused socket. It holds no reference to the [Conn].
type Closed struct {
	// Sequence numbers the records of all listeners consecutively, starting at 1.
	Sequence uint64
	// Local and Remote are the zero value if they are unknown.
	Local, Remote netip.AddrPort
	Listener      *Listener
	Since, At     time.Time
	Reason        Reason
	// BytesIn and BytesOut are the final values of [Conn.BytesIn] and [Conn.BytesOut].
	BytesIn, BytesOut int64
	Refused           bool // the socket was refused, so it has no ID and no local address
	Opened            bool // Handler.Open was called, so any TLS handshake had succeeded
	processor, index  int32
	timestamps        timestamps
	lastActive        int64 // time of the last activity, on the server's clock; 0 for a refused socket

	// These fields are from the connection's last [Identity]. Except for Type, a value longer than 256 bytes is
	// truncated and ends in an ellipsis.
	Type, Name, Software, SoftwareVersion, ClientID string
	// Failure has the details of a failure, or is nil if there is nothing to add to Reason. It must not be modified.
	Failure *protocol.ConnectionFailure
}

// ID returns the connection's ID, or "" for a refused socket.
func (c *Closed) ID() string {
	if c.Refused {
		return ""
	}
	return connectionID(c.Local, c.Remote, c.processor, c.index)
}

// closedRing holds the records of the most recently closed connections. It uses one fixed-size array, whose pages are
// touched only as it fills. It is safe for concurrent use.
type closedRing struct {
	mu       sync.Mutex
	entries  []Closed // allocated by the first add; guarded by mu
	sequence uint64   // sequence number of the latest entry; guarded by mu
}

// add calls the release function and records c, replacing the oldest entry once the ring is full. It does both under
// r.mu. So a reader that has seen an effect of the release, such as a free slot, also finds the record, and a reader
// that has found the record also sees those effects.
func (r *closedRing) add(c *Closed, release func()) {
	c.At = time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	release()
	if r.entries == nil {
		r.entries = make([]Closed, ClosedHistorySize)
	}
	r.sequence++
	c.Sequence = r.sequence
	r.entries[(r.sequence-1)%ClosedHistorySize] = *c
}

// after returns the available records with a sequence number greater than the given number, oldest first, and the
// latest sequence number. completeSince is the time of the oldest record once records have been overwritten, and the
// zero time before that.
func (r *closedRing) after(sequence uint64) (records []Closed, latest uint64, completeSince time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	firstIndex := sequence
	if r.sequence > ClosedHistorySize {
		completeSince = r.entries[r.sequence%ClosedHistorySize].At
		firstIndex = max(firstIndex, r.sequence-ClosedHistorySize)
	}
	for s := firstIndex; s < r.sequence; s++ {
		records = append(records, r.entries[s%ClosedHistorySize])
	}
	return records, r.sequence, completeSince
}

// ClosedConnections returns copies of the records whose sequence number is greater than the given one, oldest first.
// Only the last [ClosedHistorySize] records are available. The second result is the latest sequence number, which is
// the number of records so far. The history has every record that was added later than completeSince, which is the zero
// time until a record has been overwritten.
func (s *Server) ClosedConnections(after uint64) (records []Closed, latest uint64, completeSince time.Time) {
	return s.closedHistory.after(after)
}

// closedRecord returns the record of a closed connection.
func (l *loop) closedRecord(c *Conn, reason Reason) *Closed {
	id := c.Identity()
	return &Closed{
		Local: c.local, Remote: c.remote, Listener: &l.listener.Listener, Since: c.Since(), Reason: reason,
		BytesIn: c.BytesIn(), BytesOut: c.BytesOut(), Opened: c.opened, processor: l.processor, index: c.index,
		timestamps: c.timestamps.snapshot(), lastActive: c.lastActive.Load(),
		Type: id.Type, Name: protocol.Truncate(id.Name), Software: protocol.Truncate(id.Software),
		SoftwareVersion: protocol.Truncate(id.SoftwareVersion), ClientID: protocol.Truncate(id.ClientID),
		Failure: c.failure.Load(),
	}
}
