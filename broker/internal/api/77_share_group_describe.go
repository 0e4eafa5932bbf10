package api

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// shareGroupDescribe describes share groups.
//
// Versions: 1.
// Needs: DESCRIBE on each GROUP, DESCRIBE on each TOPIC that a member is assigned.
// Differs from Kafka: with a remote engine, a member's host is empty until this broker has had a request from it.
func shareGroupDescribe() forwardHooks[*kmsg.ShareGroupDescribeRequest, *kmsg.ShareGroupDescribeResponse] {
	return forwardHooks[*kmsg.ShareGroupDescribeRequest, *kmsg.ShareGroupDescribeResponse]{
		permissions: []permission{{acl.Describe, acl.Group, "GroupIDs"}},
		after: func(c *call, req *kmsg.ShareGroupDescribeRequest, resp *kmsg.ShareGroupDescribeResponse) {
			for i := range resp.Groups {
				g := &resp.Groups[i]
				if g.GroupID == "" && g.ErrorCode == kerr.GroupIDNotFound.Code {
					g.ErrorCode = kerr.InvalidGroupID.Code
				}
				if g.ErrorCode == 0 && !c.mayDescribeAll(assignedShareTopics(g)) {
					*g = kmsg.ShareGroupDescribeResponseGroup{
						GroupID:      g.GroupID,
						ErrorCode:    kerr.TopicAuthorizationFailed.Code,
						ErrorMessage: new(groupTopicsDeniedMessage),
					}
				}
				setMemberHosts(c, g.GroupID, g.Members, shareMemberFields)
				g.AuthorizedOperations = c.authorizedOperations(req.IncludeAuthorizedOperations && g.ErrorCode == 0,
					acl.Group, g.GroupID)
			}
		},
	}
}

// assignedShareTopics iterates over the topics that are assigned to the members of a share group. A topic can occur
// more than once.
func assignedShareTopics(g *kmsg.ShareGroupDescribeResponseGroup) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range g.Members {
			for _, t := range g.Members[i].Assignment.TopicPartitions {
				if !yield(t.Topic) {
					return
				}
			}
		}
	}
}
