package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// offsetForLeaderEpoch looks up the end offset of a leader epoch.
//
// Versions: 2-4.
// Needs: CLUSTER_ACTION on CLUSTER, or else DESCRIBE on each TOPIC.
// Differs from Kafka: nothing known.
func offsetForLeaderEpoch() forwardHooks[*kmsg.OffsetForLeaderEpochRequest, *kmsg.OffsetForLeaderEpochResponse] {
	return forwardHooks[*kmsg.OffsetForLeaderEpochRequest, *kmsg.OffsetForLeaderEpochResponse]{
		topicFields: []string{"Topics.Topic"},
		authorize: func(c *call, req *kmsg.OffsetForLeaderEpochRequest) bool {
			return c.isAuthorizedQuietly(acl.ClusterAction, acl.Cluster, acl.ClusterName) ||
				c.authorize(req, permission{acl.Describe, acl.Topic, "Topics"})
		},
	}
}
