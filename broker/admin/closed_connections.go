package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// ClosedFilter selects closed connections. A nil field matches every connection.
type ClosedFilter struct {
	Principal *string // Type:name
	Address   *string // an IP address or a CIDR range
	Listener  *string
	Protocol  *string
	Software  *string         // client software name
	Reason    *string         // one of [protocol.CloseReasons], case-insensitive
	After     map[int32]int64 // by node ID: select only connections with a greater Sequence
	Nodes     []int32         // the brokers to query; empty means all
}

// DescribeClosedConnections returns each broker's history of recently closed connections, oldest first, with their
// close reasons. The responses are sorted by node ID, and errors are as for [Client.ListClientConnections].
func (c *Client) DescribeClosedConnections(
	ctx context.Context, f ClosedFilter,
) ([]*protocol.DescribeClosedConnectionsResponse, error) {
	call := func(ctx context.Context, b *kgo.Broker, node int32) ([]*protocol.DescribeClosedConnectionsResponse, error) {
		req := protocol.NewPtrDescribeClosedConnectionsRequest()
		req.SetKey(c.keys.DescribeClosed)
		req.PrincipalFilter, req.AddressFilter, req.ListenerFilter = f.Principal, f.Address, f.Listener
		req.ProtocolFilter, req.SoftwareFilter, req.ReasonFilter = f.Protocol, f.Software, f.Reason
		req.AfterSequence = f.After[node]
		resp, err := sendIfOffered[*protocol.DescribeClosedConnectionsResponse](ctx, c, b, req)
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		return []*protocol.DescribeClosedConnectionsResponse{resp}, nil
	}
	return fanOut(ctx, c, f.Nodes, call)
}
