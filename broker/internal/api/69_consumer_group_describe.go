package api

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// consumerGroupDescribe describes groups of the consumer group protocol.
//
// Versions: 0-1.
// Needs: DESCRIBE on each GROUP, DESCRIBE on each TOPIC that a member is assigned.
// Differs from Kafka: with a remote engine, a member's host is empty until this broker has had a request from it.
func consumerGroupDescribe() forwardHooks[*kmsg.ConsumerGroupDescribeRequest, *kmsg.ConsumerGroupDescribeResponse] {
	return forwardHooks[*kmsg.ConsumerGroupDescribeRequest, *kmsg.ConsumerGroupDescribeResponse]{
		permissions: []permission{{acl.Describe, acl.Group, "Groups"}},
		after: func(c *call, req *kmsg.ConsumerGroupDescribeRequest, resp *kmsg.ConsumerGroupDescribeResponse) {
			for i := range resp.Groups {
				g := &resp.Groups[i]
				if g.Group == "" && g.ErrorCode == kerr.GroupIDNotFound.Code {
					g.ErrorCode = kerr.InvalidGroupID.Code
				}
				if g.ErrorCode == 0 && !c.mayDescribeAll(assignedTopics(g)) {
					*g = kmsg.ConsumerGroupDescribeResponseGroup{
						Group:        g.Group,
						ErrorCode:    kerr.TopicAuthorizationFailed.Code,
						ErrorMessage: new(groupTopicsDeniedMessage),
					}
				}
				setMemberHosts(c, g.Group, g.Members, consumerMemberFields)
				g.AuthorizedOperations = c.authorizedOperations(req.IncludeAuthorizedOperations && g.ErrorCode == 0,
					acl.Group, g.Group)
			}
		},
	}
}

// groupTopicsDeniedMessage is Kafka's message for a group whose members are assigned topics that the client may not
// describe.
const groupTopicsDeniedMessage = "The group has described topic(s) that the client is not authorized to describe."

// assignedTopics iterates over the topics in the current and target assignments of a group's members. A topic can occur
// more than once.
func assignedTopics(g *kmsg.ConsumerGroupDescribeResponseGroup) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range g.Members {
			for _, a := range []kmsg.Assignment{g.Members[i].Assignment, g.Members[i].TargetAssignment} {
				for _, t := range a.TopicPartitions {
					if !yield(t.Topic) {
						return
					}
				}
			}
		}
	}
}
