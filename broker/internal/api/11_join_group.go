package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// joinGroup joins a classic group and waits for the other members.
//
// Versions: 0-9.
// Needs: READ on GROUP.
// Differs from Kafka: nothing known.
func joinGroup() through[*kmsg.JoinGroupRequest, *kmsg.JoinGroupResponse] {
	return through[*kmsg.JoinGroupRequest, *kmsg.JoinGroupResponse]{
		rights: []right{{acl.Read, acl.Group, "Group"}},
		after: func(q *call, req *kmsg.JoinGroupRequest, resp *kmsg.JoinGroupResponse) {
			q.noteMember(resp.ErrorCode, req.Group, resp.MemberID)
		},
	}
}
