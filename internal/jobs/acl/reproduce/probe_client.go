package reproduce

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// requestTimeout limits each request.
const requestTimeout = 20 * time.Second

// probeClient is a Kafka client with one principal and one source address. It is not safe for concurrent use.
type probeClient struct {
	client     *kgo.Client
	authorized map[string]int32 // caches the authorized operations of each resource
	err        error            // if set, every request fails with this error
}

func newProbeClient(options ...kgo.Opt) (*probeClient, error) {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.ClientID("brokerlab-check"), kgo.MaxVersions(maxVersions()), kgo.RequestRetries(1),
		kgo.RetryTimeout(requestTimeout), kgo.DisableClientMetrics(),
	}, options...)...)
	if err != nil {
		return nil, err
	}
	return &probeClient{client: client, authorized: map[string]int32{}}, nil
}

func (c *probeClient) close() {
	if c.client != nil {
		c.client.Close()
	}
}

// request sends req to the seed broker. After one request has failed, all later requests fail with the same error.
func (c *probeClient) request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.err != nil {
		return nil, c.err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := c.client.SeedBrokers()[0].Request(ctx, req)
	// After a failure, fail further requests immediately: they would wait just as long and fail in the same way.
	c.err = err
	return resp, err
}

// operationsOmitted is the value of an authorized operations field that the broker has not filled in.
const operationsOmitted = -2147483648

// authorizedOperations returns the bit field of the operations that the broker reports as allowed for this client on a
// resource. The ok result is false if the broker does not report them. The result is cached for each resource.
func (c *probeClient) authorizedOperations(
	ctx context.Context, t acl.ResourceType, name string,
) (bits int32, ok bool, err error) {
	key := resourceText(t, name)
	if bits, ok = c.authorized[key]; ok {
		return bits, bits != operationsOmitted, nil
	}
	bits = operationsOmitted
	switch t { //nolint:exhaustive // Kafka reports no authorized operations for other types
	case acl.Topic:
		resp, err := c.request(ctx, metadataRequest(name))
		if err != nil {
			return 0, false, err
		}
		topics := resp.(*kmsg.MetadataResponse).Topics
		if len(topics) == 1 && (topics[0].ErrorCode == 0 || topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code) {
			bits = topics[0].AuthorizedOperations
		}
	case acl.Group:
		resp, err := c.request(ctx, describeGroupRequest(name))
		if err != nil {
			return 0, false, err
		}
		if groups := resp.(*kmsg.DescribeGroupsResponse).Groups; len(groups) == 1 && groups[0].ErrorCode == 0 {
			bits = groups[0].AuthorizedOperations
		}
	case acl.Cluster:
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		resp, err := c.request(ctx, req)
		if err != nil {
			return 0, false, err
		}
		// Without DESCRIBE on the cluster the field is 0, which shows nothing about other operations.
		if r := resp.(*kmsg.DescribeClusterResponse); r.ErrorCode == 0 && r.ClusterAuthorizedOperations != 0 {
			bits = r.ClusterAuthorizedOperations
		}
	}
	c.authorized[key] = bits
	return bits, bits != operationsOmitted, nil
}
