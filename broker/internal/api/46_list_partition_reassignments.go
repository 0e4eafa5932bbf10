package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// listPartitionReassignments lists the reassignments in progress.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Differs from Kafka: nothing known.
func listPartitionReassignments() forwardHooks[*kmsg.ListPartitionReassignmentsRequest, *kmsg.ListPartitionReassignmentsResponse] {
	return forwardHooks[*kmsg.ListPartitionReassignmentsRequest, *kmsg.ListPartitionReassignmentsResponse]{
		permissions: []permission{clusterPermission(acl.Describe)}, topicFields: []string{"Topics.Topic"},
	}
}
