package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// MetadataFilter holds the options of [Client.DescribeMetadata].
type MetadataFilter struct {
	Hash  bool    // include a hash of all metadata, which can be slow to compute
	Nodes []int32 // the brokers to query; empty means all
}

// DescribeMetadata returns each broker's metadata status and the brokers that it knows, sorted by node ID. Errors are
// as for [Client.ListClientConnections]. The call needs DESCRIBE on the cluster.
func (c *Client) DescribeMetadata(ctx context.Context, f MetadataFilter) ([]*protocol.DescribeMetadataResponse, error) {
	call := func(ctx context.Context, b *kgo.Broker, _ int32) ([]*protocol.DescribeMetadataResponse, error) {
		req := protocol.NewPtrDescribeMetadataRequest()
		req.SetKey(c.keys.DescribeMetadata)
		req.WithHash = f.Hash
		resp, err := sendIfOffered[*protocol.DescribeMetadataResponse](ctx, c, b, req)
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		return []*protocol.DescribeMetadataResponse{resp}, nil
	}
	return fanOut(ctx, c, f.Nodes, call)
}
