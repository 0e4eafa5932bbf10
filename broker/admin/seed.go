package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// WithSeedReuse makes the client query a broker over the bootstrap connection if that broker advertises the bootstrap
// address, and look up the cluster's brokers over a connection that it already has. Otherwise kgo opens a second
// connection to the same broker, which takes a second slot of the broker's connection limits.
func WithSeedReuse() Option { return func(c *Client) { c.reuseSeed = true } }

// route is an address, and the one kgo broker through which the client reaches it. kgo has separate brokers, each with
// its own connections, for a bootstrap server and for the node that advertises the same address.
type route struct {
	address string // host:port in lower case
	broker  *kgo.Broker
}

func addressOf(b kmsg.MetadataResponseBroker) string {
	return strings.ToLower(hostPort(b.Host, b.Port))
}

func advertisers(brokers []kmsg.MetadataResponseBroker, address string) (count int) {
	for _, b := range brokers {
		if addressOf(b) == address {
			count++
		}
	}
	return count
}

func (c *Client) seedRoutes() (routes []route) {
	addresses, _ := c.cl.OptValue(kgo.SeedBrokers).([]string)
	for i, seed := range c.cl.SeedBrokers() {
		if i < len(addresses) { // the caller may have updated the seeds
			routes = append(routes, route{strings.ToLower(addresses[i]), seed})
		}
	}
	return routes
}

// routeTo returns the route to a broker of the latest lookup. With [WithSeedReuse], that is a bootstrap server if no
// other broker advertises its address.
func (c *Client) routeTo(b kmsg.MetadataResponseBroker) route {
	address := addressOf(b)
	if c.reuseSeed && advertisers(c.lastMetadata.Load().Brokers, address) == 1 {
		for _, seed := range c.seedRoutes() {
			if seed.address == address {
				return seed
			}
		}
	}
	return route{address, c.cl.Broker(int(b.NodeID))}
}

// noteResult records whether a request got a response, so that metadata is not requested from a broker that hangs.
func (c *Client) noteResult(address string, err error) {
	_, isErrorCode := errors.AsType[*kerr.Error](err)
	c.responded.Store(address, err == nil || isErrorCode || errors.Is(err, ErrNotOffered))
}

// lookupRoutes returns the routes to the known brokers and to the bootstrap servers. Those that responded to their
// latest request come first, because they are connected, and those that failed come last.
func (c *Client) lookupRoutes(known []kmsg.MetadataResponseBroker) (routes []route) {
	if c.pinned.Load() {
		return c.seedRoutes()[:1]
	}
	for _, b := range known {
		routes = append(routes, c.routeTo(b))
	}
	for _, seed := range c.seedRoutes() {
		if advertisers(known, seed.address) == 0 {
			routes = append(routes, seed)
		}
	}
	rank := func(r route) int {
		switch responded, wasAsked := c.responded.Load(r.address); {
		case !wasAsked:
			return 1
		case responded == true:
			return 0
		}
		return 2
	}
	slices.SortStableFunc(routes, func(a, b route) int { return cmp.Compare(rank(a), rank(b)) })
	return routes
}

// fetchBrokers sends a Metadata request, and returns the cluster's brokers and the broker that responded. It stores the
// response for [Client.LastCluster].
func (c *Client) fetchBrokers(ctx context.Context) ([]kmsg.MetadataResponseBroker, *kgo.Broker, error) {
	lookUp := c.askAnyBroker
	if c.reuseSeed && c.lastMetadata.Load() != nil {
		lookUp = c.askKnownBrokers
	}
	resp, responder, err := lookUp(ctx)
	if err != nil {
		return nil, nil, err
	}
	c.lastMetadata.Store(resp)
	return slices.Clone(resp.Brokers), responder, nil
}

// askAnyBroker lets kgo choose the broker. kgo takes its brokers and bootstrap servers in turn.
func (c *Client) askAnyBroker(ctx context.Context) (*kmsg.MetadataResponse, *kgo.Broker, error) {
	shard := c.cl.RequestSharded(ctx, brokersRequest())[0] // kgo does not split Metadata, so there is one shard
	if omitsResponder(shard) {                             // kgo has now dropped that broker, so it could not be asked for the fenced ones
		shard = c.cl.RequestSharded(ctx, brokersRequest())[0]
	}
	resp, err := asMetadata(shard.Resp, shard.Err)
	if err != nil {
		return nil, nil, err
	}
	c.kgoMetadata.Store(resp)
	c.noteResult(strings.ToLower(hostPort(shard.Meta.Host, shard.Meta.Port)), nil)
	return resp, c.cl.Broker(int(shard.Meta.NodeID)), nil
}

// askKnownBrokers tries each of [Client.lookupRoutes]. It accepts the response of a broker that no longer lists itself
// only if there is no other.
func (c *Client) askKnownBrokers(ctx context.Context) (found *kmsg.MetadataResponse, responder *kgo.Broker, firstErr error) {
	known := c.lastMetadata.Load().Brokers
	for _, r := range c.lookupRoutes(known) {
		resp, err := asMetadata(sendWithRetry(ctx, r.broker, brokersRequest()))
		c.noteResult(r.address, err)
		firstErr = cmp.Or(firstErr, err)
		if err != nil && ctx.Err() != nil {
			break
		} else if err != nil {
			continue
		}
		found, responder = resp, r.broker
		if isFenced := advertisers(known, r.address) > 0 && advertisers(resp.Brokers, r.address) == 0; !isFenced {
			break
		}
	}
	if found == nil {
		return nil, nil, firstErr
	}
	c.updateKgo(ctx, found.Brokers)
	return found, responder, nil
}

// updateKgo makes kgo load the cluster's brokers if they have changed. kgo learns them only from a request whose broker
// it chooses itself, so the request is repeated until that is one with an open connection.
func (c *Client) updateKgo(ctx context.Context, brokers []kmsg.MetadataResponseBroker) {
	if old := c.kgoMetadata.Load(); old != nil && sameBrokers(old.Brokers, brokers) {
		return
	}
	for range (len(c.cl.DiscoveredBrokers()) + 1) * len(c.cl.SeedBrokers()) { // kgo takes one seed after all brokers
		if _, _, err := c.askAnyBroker(withoutDial(ctx)); !errors.Is(err, errNoDial) {
			return
		}
	}
}

// brokersRequest returns a Metadata request for the brokers and no topic.
func brokersRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would request all
	return req
}

func asMetadata(raw kmsg.Response, err error) (*kmsg.MetadataResponse, error) {
	if err != nil {
		return nil, err
	}
	resp, ok := raw.(*kmsg.MetadataResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected %T in response to Metadata", raw)
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// omitsResponder reports whether a Metadata response is from a broker that was advertised, and no longer lists itself.
func omitsResponder(shard kgo.ResponseShard) bool {
	resp, ok := shard.Resp.(*kmsg.MetadataResponse)
	if shard.Err != nil || !ok {
		return false
	}
	isBootstrapServer := shard.Meta.NodeID < 0
	isResponder := func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == shard.Meta.NodeID }
	return !isBootstrapServer && !slices.ContainsFunc(resp.Brokers, isResponder)
}

// LastCluster returns the cluster ID and the broker IDs that the latest lookup of the cluster's brokers found. It sends
// no request.
func (c *Client) LastCluster() (id string, brokers []int32) {
	resp := cmp.Or(c.lastMetadata.Load(), &kmsg.MetadataResponse{})
	for _, b := range resp.Brokers {
		brokers = append(brokers, b.NodeID)
	}
	if resp.ClusterID != nil {
		id = *resp.ClusterID
	}
	return id, brokers
}

// sameBrokers reports whether two responses have the same brokers at the same addresses.
func sameBrokers(before, now []kmsg.MetadataResponseBroker) bool {
	isNew := func(b kmsg.MetadataResponseBroker) bool {
		return !slices.ContainsFunc(before, func(old kmsg.MetadataResponseBroker) bool {
			return old.NodeID == b.NodeID && old.Host == b.Host && old.Port == b.Port
		})
	}
	return len(before) == len(now) && !slices.ContainsFunc(now, isNew)
}
