package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// LimitsFilter selects the listeners and addresses that [Client.DescribeLimits] returns. A nil field matches
// everything.
type LimitsFilter struct {
	Listener  *string
	Address   *string // selects client addresses: an IP address or a CIDR range
	Addresses int32   // maximum number of addresses, busiest first; 0: the broker's default
	Nodes     []int32 // the brokers to query; empty means all
}

// DescribeLimits returns each broker's connection limits with their values, sources, usage and waiting connections, and
// what would happen to the next connection. The responses are sorted by node ID, and errors are as for
// [Client.ListClientConnections]. The call needs DESCRIBE on the cluster.
func (c *Client) DescribeLimits(ctx context.Context, f LimitsFilter) ([]*protocol.DescribeLimitsResponse, error) {
	call := func(ctx context.Context, b *kgo.Broker, _ int32) ([]*protocol.DescribeLimitsResponse, error) {
		req := protocol.NewPtrDescribeLimitsRequest()
		req.SetKey(c.keys.DescribeLimits)
		req.ListenerFilter, req.AddressFilter = f.Listener, f.Address
		req.AddressLimit = f.Addresses
		resp, err := sendIfOffered[*protocol.DescribeLimitsResponse](ctx, c, b, req)
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		return []*protocol.DescribeLimitsResponse{resp}, nil
	}
	return fanOut(ctx, c, f.Nodes, call)
}
