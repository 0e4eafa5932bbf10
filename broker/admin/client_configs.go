package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// ClientConfigsFilter selects clients by their identity. A nil field matches every client.
type ClientConfigsFilter struct {
	Principal *string // Type:name
	Address   *string // an IP address or a CIDR range
	ClientID  *string
	Listener  *string
	Software  *string // client software name
	Ambiguous bool    // select only identities under which clients pushed different configurations
	Entries   bool    // include the keys and values
	Nodes     []int32 // the brokers to query; empty means all
}

// DescribeClientConfigs returns the configurations that clients have pushed to each broker (KIP-1324). It merges a
// broker's pages into one response, with the clients sorted by ID. Errors are as for [Client.ListClientConnections]; a
// broker that stores no configurations returns UNSUPPORTED_VERSION. The call needs DESCRIBE on the cluster.
func (c *Client) DescribeClientConfigs(
	ctx context.Context, f ClientConfigsFilter,
) ([]*protocol.DescribeClientConfigsResponse, error) {
	call := func(ctx context.Context, b *kgo.Broker, _ int32) ([]*protocol.DescribeClientConfigsResponse, error) {
		var merged *protocol.DescribeClientConfigsResponse
		for afterID := int64(0); ; afterID = merged.NextID {
			req := protocol.NewPtrDescribeClientConfigsRequest()
			req.SetKey(c.keys.DescribeClientConfigs)
			req.PrincipalFilter, req.AddressFilter, req.ClientIDFilter = f.Principal, f.Address, f.ClientID
			req.ListenerFilter, req.SoftwareFilter = f.Listener, f.Software
			req.AmbiguousOnly = f.Ambiguous
			req.WithEntries = f.Entries
			req.AfterID = afterID
			page, err := sendIfOffered[*protocol.DescribeClientConfigsResponse](ctx, c, b, req)
			if err != nil {
				return nil, err
			}
			if err := responseError(page.ErrorCode, page.ErrorMessage); err != nil {
				return nil, err
			}
			if merged != nil {
				page.Clients = append(merged.Clients, page.Clients...)
			}
			merged = page
			if page.NextID <= afterID { // the last page, or a NextID that does not advance
				return []*protocol.DescribeClientConfigsResponse{merged}, nil
			}
		}
	}
	return fanOut(ctx, c, f.Nodes, call)
}
