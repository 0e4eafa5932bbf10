package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// deleteTopics deletes topics and their records.
//
// Versions: 1-6.
// Needs: DELETE on CLUSTER for all, else DELETE on each TOPIC, and DESCRIBE on one that is given by name.
// Differs from Kafka: nothing known.
func deleteTopics() through[*kmsg.DeleteTopicsRequest, *kmsg.DeleteTopicsResponse] {
	return through[*kmsg.DeleteTopicsRequest, *kmsg.DeleteTopicsResponse]{
		topics: []string{"TopicNames", "Topics.Topic", "Topics.TopicID"},
		permit: func(q *call, req *kmsg.DeleteTopicsRequest) bool {
			asked := len(req.TopicNames) + len(req.Topics)
			refused := kmsg.NewPtrDeleteTopicsResponse()
			refuse := func(t kmsg.DeleteTopicsResponseTopic) { refused.Topics = append(refused.Topics, t) }
			deletesAny := q.mayQuietly(acl.Delete, acl.Cluster, acl.ClusterName)
			keep := func(name string, id [16]byte) bool { return !deletesAny && q.keepTopic(name, id, refuse) }
			req.TopicNames = slices.DeleteFunc(req.TopicNames, func(name string) bool { return keep(name, [16]byte{}) })
			req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
				if t.Topic != nil {
					return keep(*t.Topic, [16]byte{})
				}
				name, known := q.server.o.Engine.TopicName(t.TopicID)
				if !known && q.server.o.Engine.Remote() {
					refuse(unhosted(t.TopicID))
					return true
				}
				return known && keep(name, t.TopicID)
			})
			if len(refused.Topics) > 0 {
				q.refused = append(q.refused, refused)
			}
			if asked > 0 && len(req.TopicNames)+len(req.Topics) == 0 {
				q.answer(emptyResponse(req))
				return false
			}
			return true
		},
	}
}

// unhosted is what the deletion of a topic is answered that nobody has.
func unhosted(id [16]byte) kmsg.DeleteTopicsResponseTopic {
	t := kmsg.NewDeleteTopicsResponseTopic()
	t.TopicID, t.ErrorCode, t.ErrorMessage = id, kerr.UnknownTopicID.Code, new("This server does not host this topic ID.")
	return t
}

// keepTopic refuses the deletion of a topic whose sender may not delete it; id is how it was named, if not by name. Who may
// describe a topic is told that it is not there.
func (q *call) keepTopic(name string, id [16]byte, refuse func(kmsg.DeleteTopicsResponseTopic)) bool {
	byID := id != [16]byte{}
	describes := q.may(acl.Describe, acl.Topic, name)
	if q.may(acl.Delete, acl.Topic, name) && (byID || describes) {
		return false
	}
	_, exists := q.server.o.Engine.TopicID(name)
	if !exists && describes {
		return false // and is told so
	}
	t := kmsg.NewDeleteTopicsResponseTopic()
	t.TopicID, t.ErrorCode, t.ErrorMessage = id, kerr.TopicAuthorizationFailed.Code, new(denialText(acl.Topic))
	if !byID || describes {
		t.Topic = &name
	}
	refuse(t)
	return true
}
