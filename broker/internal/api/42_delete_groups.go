package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// deleteGroups removes empty groups.
//
// Versions: 0-2.
// Needs: DELETE on each GROUP.
// Differs from Kafka: nothing known.
func deleteGroups() forwardHooks[*kmsg.DeleteGroupsRequest, *kmsg.DeleteGroupsResponse] {
	return forwardHooks[*kmsg.DeleteGroupsRequest, *kmsg.DeleteGroupsResponse]{
		permissions: []permission{{acl.Delete, acl.Group, "Groups"}},
	}
}
