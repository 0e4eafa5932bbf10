package kafkalimits

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// readClientQuotas returns the quotas of users and client IDs, without usage.
func readClientQuotas(ctx context.Context, broker kmsg.Requestor, brokerlab bool) (*protocol.DescribeLimitsResponseClientQuotas, error) {
	entries, err := readQuotas(ctx, broker)
	if err != nil {
		return nil, err
	}
	var all []protocol.DescribeLimitsResponseQuota
	for _, entry := range entries {
		q, ofClient := protocol.DescribeLimitsResponseQuota{InUse: math.NaN(), Groups: Unknown}, false
		for _, part := range entry.Entity {
			switch name := *cmp.Or(part.Name, new(string)); part.Type {
			case "user":
				q.User, q.DefaultUser, ofClient = name, part.Name == nil, true
			case "client-id":
				q.ClientID, q.DefaultClientID, ofClient = name, part.Name == nil, true
			}
		}
		if !ofClient {
			continue
		}
		for _, v := range entry.Values {
			q.Name, q.Value = v.Key, v.Value
			q.Enforced = !brokerlab || !slices.Contains(protocol.KafkaOnlyQuotas(), v.Key)
			all = append(all, q)
		}
	}
	slices.SortFunc(all, func(a, b protocol.DescribeLimitsResponseQuota) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Name, b.Name))
	})
	return &protocol.DescribeLimitsResponseClientQuotas{QuotaCount: int32(len(all)), Quotas: all, ThrottledCount: Unknown}, nil
}
