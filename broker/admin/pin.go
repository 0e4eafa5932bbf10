package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// PinSeed asks the first bootstrap server for the host:port of each broker, including the fenced ones. address is that server's.
// If a broker advertises it, PinSeed returns its ID, otherwise -1.
//
// The next calls for that node alone use only the bootstrap connection, so no other broker can delay them. A failed call or a
// change of the cluster ends that.
func (c *Client) PinSeed(ctx context.Context, address string) (node int32, brokers map[int32]string, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // none; null would be all
	from := c.cl.SeedBrokers()[0]
	answer, err := request(ctx, from, req)
	if err != nil {
		return -1, nil, err
	}
	resp, ok := answer.(*kmsg.MetadataResponse)
	if !ok {
		return -1, nil, fmt.Errorf("unexpected %T in response to Metadata", answer)
	}
	node, brokers = -1, map[int32]string{}
	for _, b := range c.fenced(ctx, from) {
		brokers[b.NodeID] = hostPort(b.Host, b.Port)
	}
	for _, b := range resp.Brokers {
		brokers[b.NodeID] = hostPort(b.Host, b.Port)
	}
	for id, advertised := range brokers {
		if strings.EqualFold(advertised, address) {
			node = id
			c.seed.Store(&seed{broker: from, node: id, brokers: slices.Clone(resp.Brokers)})
		}
	}
	return node, brokers, nil
}
