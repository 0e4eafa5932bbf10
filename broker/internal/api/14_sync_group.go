package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// syncGroup returns a member's assignment in a classic group, waiting for the group leader.
//
// Versions: 0-5.
// Needs: READ on GROUP.
// Differs from Kafka: nothing known.
func syncGroup() forwardHooks[*kmsg.SyncGroupRequest, *kmsg.SyncGroupResponse] {
	return forwardHooks[*kmsg.SyncGroupRequest, *kmsg.SyncGroupResponse]{
		permissions: []permission{{acl.Read, acl.Group, "Group"}},
	}
}
