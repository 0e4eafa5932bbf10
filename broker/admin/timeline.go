package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// TimelineFilter selects open, closed and refused connections. A nil field matches every connection.
type TimelineFilter struct {
	ID       *string // a connection ID from a listing
	Address  *string // an IP address or a CIDR range
	Port     int32   // client port; 0: any
	Listener *string
	Most     int32   // return at most this many of the newest per broker; 0: the broker's default
	Nodes    []int32 // the brokers to query; empty means all
}

// DescribeConnectionTimeline returns the events of each broker's open, recently closed and refused connections. The
// responses are sorted by node ID, and each lists its connections oldest first. Errors are as for
// [Client.ListClientConnections]. The call needs DESCRIBE on the cluster.
func (c *Client) DescribeConnectionTimeline(
	ctx context.Context, f TimelineFilter,
) ([]*protocol.DescribeConnectionTimelineResponse, error) {
	call := func(ctx context.Context, b *kgo.Broker, _ int32) ([]*protocol.DescribeConnectionTimelineResponse, error) {
		req := protocol.NewPtrDescribeConnectionTimelineRequest()
		req.SetKey(c.keys.DescribeTimeline)
		req.ConnectionID, req.AddressFilter, req.ClientPort = f.ID, f.Address, f.Port
		req.ListenerFilter = f.Listener
		req.Most = f.Most // the maximum number of connections
		resp, err := sendIfOffered[*protocol.DescribeConnectionTimelineResponse](ctx, c, b, req)
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		return []*protocol.DescribeConnectionTimelineResponse{resp}, nil
	}
	return fanOut(ctx, c, f.Nodes, call)
}
