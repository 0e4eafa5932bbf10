package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// CloseFilter selects the connections to close. A connection must match every non-nil filter and, if IDs is not empty,
// have one of those IDs. A broker refuses a request that has no filter and no ID, unless All is set.
type CloseFilter struct {
	Principal *string // Type:name
	Address   *string // an IP address or a CIDR range
	Listener  *string
	Protocol  *string
	Software  *string  // client software name
	IDs       []string // connection IDs from a listing
	All       bool     // select every connection if there are no filters or IDs
	Most      int32    // close at most this many per broker, longest idle first; 0: no limit
	DryRun    bool     // only report which connections would be closed
	Nodes     []int32  // the brokers to send the request to; empty means all
}

// CloseConnections closes the connections that f selects on every broker, and returns them. When the call returns, the
// slots of the closed connections are free, except for connections that a response counts as Pending. The connections
// that carry the request stay open, unless f.IDs names them. The responses are sorted by node ID, and errors are as for
// [Client.ListClientConnections]. If a broker did not respond, it is unknown which connections that broker closed.
// Repeating the call can close further connections: up to f.Most again, and those of matching clients that have
// reconnected. A request that loses its connection is therefore sent again only if it is a dry run, or has IDs and no
// maximum. The response then covers only the last attempt.
//
// The call needs ALTER on the cluster, even for a dry run. The broker logs which principal closed which connections.
func (c *Client) CloseConnections(ctx context.Context, f CloseFilter) ([]*protocol.CloseConnectionsResponse, error) {
	call := func(ctx context.Context, b *kgo.Broker, _ int32) ([]*protocol.CloseConnectionsResponse, error) {
		req := protocol.NewPtrCloseConnectionsRequest()
		req.SetKey(c.keys.CloseConnections)
		req.PrincipalFilter, req.AddressFilter, req.ListenerFilter = f.Principal, f.Address, f.Listener
		req.ProtocolFilter, req.SoftwareFilter = f.Protocol, f.Software
		req.ConnectionIDs = f.IDs
		req.All = f.All
		req.Most = f.Most
		req.ValidateOnly = f.DryRun
		resp, err := sendIfOffered[*protocol.CloseConnectionsResponse](ctx, c, b, req)
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		return []*protocol.CloseConnectionsResponse{resp}, nil
	}
	return fanOut(ctx, c, f.Nodes, call)
}
