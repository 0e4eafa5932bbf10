package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// PinSeed sends a Metadata request to the first bootstrap server, whose host:port the caller passes as bootstrapAddr.
// The brokers result has the host:port of each broker by node ID, including fenced brokers. The node result is the ID
// of the broker that advertises bootstrapAddr, or -1 if none does.
//
// If such a broker is found, later calls that select only this broker use only the bootstrap connection, so no other
// broker can delay them. The client stops using the connection when a call to the broker fails or the cluster's brokers
// change.
func (c *Client) PinSeed(ctx context.Context, bootstrapAddr string) (node int32, brokers map[int32]string, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // no topics; nil would request all
	bootstrap := c.cl.SeedBrokers()[0]
	rawResp, err := sendWithRetry(ctx, bootstrap, req)
	if err != nil {
		return -1, nil, err
	}
	resp, ok := rawResp.(*kmsg.MetadataResponse)
	if !ok {
		return -1, nil, fmt.Errorf("unexpected %T in response to Metadata", rawResp)
	}
	node, brokers = -1, map[int32]string{}
	for _, b := range c.fencedBrokers(ctx, bootstrap) {
		brokers[b.NodeID] = hostPort(b.Host, b.Port)
	}
	for _, b := range resp.Brokers {
		brokers[b.NodeID] = hostPort(b.Host, b.Port)
	}
	for id, advertised := range brokers {
		if strings.EqualFold(advertised, bootstrapAddr) {
			node = id
			c.seed.Store(&seedBroker{broker: bootstrap, node: id, brokers: slices.Clone(resp.Brokers)})
		}
	}
	return node, brokers, nil
}
