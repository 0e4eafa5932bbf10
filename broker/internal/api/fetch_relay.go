package api

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// fetchRelay streams a Fetch response to the client while it arrives from the engine. It is used if the response needs
// no changes.
type fetchRelay struct{ *call }

var _ link.Relay = fetchRelay{}

// fetchRelay returns the relay for the response to c. It returns nil for APIs other than Fetch, and if the response
// must be decoded to compute [partialBatchBytes] for the client's quota.
func (c *call) fetchRelay() link.Relay {
	if c.api.key != kmsg.Fetch.Int16() || c.countsPartialBatches() {
		return nil
	}
	return fetchRelay{c}
}

// Begin starts to stream the response, and reports whether it did. It declines if the connection is closing, if part of
// the request was refused, if the ACLs changed while the client waited, if too many bytes are unsent, or if the client
// is over its quota.
func (r fetchRelay) Begin(frame []byte, sent func()) bool {
	c := r.call
	defer c.recoverPanic()
	if c.closing || len(c.partialErrors) > 0 || c.aclsChanged() ||
		c.server.opts.Unsent()+int64(len(frame)) > maxUnsentBytes {
		return false
	}
	if c.meteredFetch != nil && !c.reserveFetch(frame) {
		return false
	}
	binary.BigEndian.PutUint32(frame[link.CorrelationAt:], uint32(c.header.CorrelationID))
	c.relayedFrame = frame
	c.conn.ReplyInParts(frame, sent)
	return true
}

// More lets the network layer send the first n bytes of the response, which have arrived from the engine.
func (r fetchRelay) More(n int) {
	defer r.recoverPanic()
	r.conn.ReplyMore(n)
}

// Splices reports whether records can be moved to the client's socket with splice(2), which TLS rules out.
func (r fetchRelay) Splices() bool { return !r.conn.Listener().Protocol.TLS() }

// Splice moves up to n bytes of the response from the pipe with the given descriptor to the client's socket. See
// [network.Conn.ReplySplice] for the deadline and the result.
func (r fetchRelay) Splice(pipe, n int, deadline time.Time) int {
	defer r.recoverPanic()
	return r.conn.ReplySplice(pipe, n, deadline)
}

// Leads reports whether the client can reach node, so that the response may name it as the preferred read replica.
func (r fetchRelay) Leads(node int32) bool {
	defer r.recoverPanic()
	return r.brokerView().isReachable(node)
}

// endRelay records the metrics of a streamed response, applies its throttle time and sends its last bytes. resp has the
// error codes but no records.
func (c *call) endRelay(resp kmsg.Response) {
	c.server.metrics.recordResponse(c.api, c.header.Version, resp, time.Since(c.received))
	c.muteConnection(resp)
	c.conn.ReplyMore(len(c.relayedFrame))
}
