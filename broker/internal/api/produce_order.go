package api

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/network"
)

// A batch without a producer ID has no sequence number, so only its connection keeps it in order. When a direct
// connection is cut, all batches behind the lost one are lost too. So after the broker has failed such a batch, it
// forwards no further Produce of that connection. It closes the connection as soon as the client can use a new one, and
// returns retriable errors until then: some clients fail their records if they cannot reconnect.

var errBatchLost = errors.New("an earlier batch without a producer ID was lost")

// canServeNewConnection reports whether the engine is reachable and the broker accepts connections.
func (s *Server) canServeNewConnection() bool {
	return s.opts.Engine.Available() == nil && !s.opts.Metadata.Fenced()
}

// closeIfBatchLost closes the connection if it has lost a batch and the client can use a new connection. It reports
// whether it did.
func (c *call) closeIfBatchLost() bool {
	mustClose := c.session.lostBatch && c.server.canServeNewConnection()
	if mustClose {
		c.closeConnection(network.ReasonEngineUnavailable, errBatchLost)
	}
	return mustClose
}

// refuseBehindLostBatch ends a Produce that could overtake the retry of a lost batch, without forwarding it.
func (c *call) refuseBehindLostBatch(req *kmsg.ProduceRequest) {
	if c.closeIfBatchLost() {
		return
	}
	c.retry = func() { c.refuseBehindLostBatch(req) }
	c.handleUnavailable(req, fmt.Errorf("%w: %w", link.ErrUnavailable, errBatchLost))
}
