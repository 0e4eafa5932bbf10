package netlab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// controlRequest is a request on the owner's Unix socket. The client sends one request as JSON per connection. The
// owner sends back one or more [controlResponse] values, the last of which has Done set.
type controlRequest struct {
	Op   string `json:"op"`
	Node string `json:"node,omitempty"`
	// Kafka is the release that a node of kind kafka runs after opRestart. Nil keeps the current one.
	Kafka *kafkahome.Home `json:"kafka,omitempty"`
	// Config holds the static configs that opRestart changes on a broker.
	Config map[string]string `json:"config,omitempty"`

	// Addresses are the node's new addresses, for opMove.
	Addresses []netip.Addr `json:"addresses,omitempty"`

	// Subnet, Link and Seed are for opLink. An empty Subnet selects all subnets that have a link.
	Subnet string              `json:"subnet,omitempty"`
	Link   topology.LinkChange `json:"link,omitzero"`
	Seed   *int64              `json:"seed,omitempty"`

	TLS TLSChange `json:"tls,omitzero"` // for opTLS
}

// Values of [controlRequest.Op].
const (
	opStatus = "status" // returns the lab's status without waiting for the build
	// reports the build's progress, starts the nodes that are not running, and waits until all are ready
	opUp      = "up"
	opStart   = "start"   // starts a node and waits until it is ready
	opStop    = "stop"    // stops a node with SIGTERM
	opKill    = "kill"    // kills a node with SIGKILL
	opRestart = "restart" // stops a node with SIGTERM, starts it and waits until it is ready
	opPause   = "pause"   // freezes a node
	opResume  = "resume"  // thaws a node
	opMove    = "move"    // changes a node's addresses
	opLink    = "link"    // changes links and returns their status
	opTLS     = "tls"     // replaces key stores or trust stores
)

// controlResponse is either a progress message or, with Done set, the result of a [controlRequest].
type controlResponse struct {
	Progress string  `json:"progress,omitempty"`
	Status   *Status `json:"status,omitempty"`
	Error    string  `json:"error,omitempty"`
	Done     bool    `json:"done,omitempty"`

	Cause errorCause `json:"cause,omitzero"` // of Error
}

// errNoOwner means that the owner process could not be reached, or closed the connection before its final response.
var errNoOwner = errors.New("the lab's owner process does not respond")

// call sends a request to the lab's owner and returns the status from the final response. It passes progress messages
// to progress, which may be nil.
func (dir labDir) call(ctx context.Context, req controlRequest, progress func(string)) (*Status, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", dir.path("owner.sock"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoOwner, err)
	}
	defer conn.Close() //nolint:errcheck // the response has been read, or is no longer wanted
	// When ctx ends, a deadline in the past interrupts the reads and writes below.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := json.NewEncoder(conn).Encode(req); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoOwner, err)
	}
	responses := json.NewDecoder(bufio.NewReader(conn))
	for {
		var resp controlResponse
		if err := responses.Decode(&resp); err != nil {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			return nil, fmt.Errorf("%w: %w", errNoOwner, err)
		}
		switch {
		case resp.Error != "":
			return resp.Status, &ownerError{resp.Error, resp.Cause}
		case resp.Done:
			return resp.Status, nil
		case resp.Progress != "" && progress != nil:
			progress(resp.Progress)
		}
	}
}
