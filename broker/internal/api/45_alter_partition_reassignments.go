package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// alterPartitionReassignments moves partitions between brokers.
//
// Versions: 0-1.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: brokerlab engine keeps one copy of each partition. A reassignment completes at once, and one that
// changes the first replica is refused with INVALID_REPLICA_ASSIGNMENT.
func alterPartitionReassignments() forwardHooks[*kmsg.AlterPartitionAssignmentsRequest, *kmsg.AlterPartitionAssignmentsResponse] {
	return forwardHooks[*kmsg.AlterPartitionAssignmentsRequest, *kmsg.AlterPartitionAssignmentsResponse]{
		permissions: []permission{clusterPermission(acl.Alter)}, topicFields: []string{"Topics.Topic"},
	}
}
