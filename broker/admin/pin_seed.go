package admin

import (
	"context"
	"strings"
)

// PinSeed sends a Metadata request to the first bootstrap server, whose host:port the caller passes as bootstrapAddr.
// The brokers result has the host:port of each broker by node ID, including fenced brokers. The node result is the ID
// of the broker that advertises bootstrapAddr, or -1 if none does.
//
// If such a broker is found, and the client has [WithSeedReuse], later calls that select only this broker use only the
// bootstrap connection. No other broker can delay them, or gets a connection.
func (c *Client) PinSeed(ctx context.Context, bootstrapAddr string) (node int32, brokers map[int32]string, _ error) {
	bootstrap := c.cl.SeedBrokers()[0]
	resp, err := asMetadata(sendWithRetry(ctx, bootstrap, brokersRequest()))
	if err != nil {
		return -1, nil, err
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
			c.pinned.Store(true)
			c.lastMetadata.Store(resp)
		}
	}
	return node, brokers, nil
}
