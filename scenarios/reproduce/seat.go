package reproduce

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// askTime bounds one question.
const askTime = 20 * time.Second

// seat is one principal at one address, connected to a broker. It belongs to one goroutine.
type seat struct {
	client *kgo.Client
	bits   map[string]int32 // authorized operations by resource, as far as they were asked for
	err    error            // why nothing can be asked here
}

func newSeat(options ...kgo.Opt) (*seat, error) {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.ClientID("brokerlab-check"), kgo.MaxVersions(versions()), kgo.RequestRetries(1), kgo.RetryTimeout(askTime), kgo.DisableClientMetrics(),
	}, options...)...)
	if err != nil {
		return nil, err
	}
	return &seat{client: client, bits: map[string]int32{}}, nil
}

func (s *seat) close() {
	if s.client != nil {
		s.client.Close()
	}
}

func (s *seat) ask(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if s.err != nil {
		return nil, s.err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	resp, err := s.client.SeedBrokers()[0].Request(ctx, req)
	s.err = err // the next request would wait as long, and fail alike
	return resp, err
}

// noBits is what a broker answers about authorized operations that it does not tell.
const noBits = -2147483648

// authorized tells what the broker itself says that this seat may do to a resource; ok is false where it does not say.
func (s *seat) authorized(ctx context.Context, t acl.ResourceType, name string) (bits int32, ok bool, err error) {
	key := resourceText(t, name)
	if bits, ok = s.bits[key]; ok {
		return bits, bits != noBits, nil
	}
	bits = noBits
	switch t { //nolint:exhaustive // for the others Kafka has no such field
	case acl.Topic:
		resp, err := s.ask(ctx, metadata(name))
		if err != nil {
			return 0, false, err
		}
		topics := resp.(*kmsg.MetadataResponse).Topics //nolint:forcetypeassert // the answer to Metadata
		if len(topics) == 1 && (topics[0].ErrorCode == 0 || topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code) {
			bits = topics[0].AuthorizedOperations
		}
	case acl.Group:
		resp, err := s.ask(ctx, describeGroup(name))
		if err != nil {
			return 0, false, err
		}
		if groups := resp.(*kmsg.DescribeGroupsResponse).Groups; len(groups) == 1 && groups[0].ErrorCode == 0 { //nolint:forcetypeassert // the answer to DescribeGroups
			bits = groups[0].AuthorizedOperations
		}
	case acl.Cluster:
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		resp, err := s.ask(ctx, req)
		if err != nil {
			return 0, false, err
		}
		// Without DESCRIBE it is 0, which says nothing.
		if r := resp.(*kmsg.DescribeClusterResponse); r.ErrorCode == 0 && r.ClusterAuthorizedOperations != 0 { //nolint:forcetypeassert // the answer to DescribeCluster
			bits = r.ClusterAuthorizedOperations
		}
	}
	s.bits[key] = bits
	return bits, bits != noBits, nil
}
