package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// leaveGroup removes members from a classic group.
//
// Versions: 0-5.
// Needs: READ on GROUP.
// Differs from Kafka: nothing known.
func leaveGroup() forwardHooks[*kmsg.LeaveGroupRequest, *kmsg.LeaveGroupResponse] {
	return forwardHooks[*kmsg.LeaveGroupRequest, *kmsg.LeaveGroupResponse]{
		permissions: []permission{{acl.Read, acl.Group, "Group"}},
	}
}
