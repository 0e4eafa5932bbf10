package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// describeLogDirs returns partition sizes.
//
// Versions: 1-5.
// Needs: DESCRIBE on CLUSTER.
// Differs from Kafka: nothing known.
func describeLogDirs() forwardHooks[*kmsg.DescribeLogDirsRequest, *kmsg.DescribeLogDirsResponse] {
	return forwardHooks[*kmsg.DescribeLogDirsRequest, *kmsg.DescribeLogDirsResponse]{
		permissions: []permission{clusterPermission(acl.Describe)}, topicFields: []string{"Topics.Topic"},
	}
}
