package api

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// offsetDelete deletes a group's committed offsets.
//
// Versions: 0.
// Needs: DELETE on GROUP, then READ on each TOPIC.
// Differs from Kafka: nothing known.
func offsetDelete() forwardHooks[*kmsg.OffsetDeleteRequest, *kmsg.OffsetDeleteResponse] {
	return forwardHooks[*kmsg.OffsetDeleteRequest, *kmsg.OffsetDeleteResponse]{
		permissions: []permission{{acl.Delete, acl.Group, "Group"}}, topicFields: []string{"Topics.Topic"},
		authorize: func(c *call, req *kmsg.OffsetDeleteRequest) bool {
			// Unlike in other APIs, the request goes to the engine even if every topic is denied. If the engine reports
			// an error for the group, such as that it does not exist, the response has only that error.
			topics := permission{acl.Read, acl.Topic, "Topics"}
			topicsField := reflect.ValueOf(req).Elem().FieldByName(topics.field)
			if removed := c.removeUnauthorized(req, topics, topicsField); removed != nil {
				c.partialErrors = append(c.partialErrors,
					partialErrorResponse(removed, kerr.TopicAuthorizationFailed.Code, ""))
			}
			return true
		},
		after: func(c *call, _ *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse) {
			if resp.ErrorCode != 0 {
				c.partialErrors = nil
			}
		},
	}
}
