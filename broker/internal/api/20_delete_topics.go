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
// Needs: DELETE on CLUSTER, or else DELETE on each TOPIC, and DESCRIBE on one that is given by name.
// Differs from Kafka: nothing known.
func deleteTopics() forwardHooks[*kmsg.DeleteTopicsRequest, *kmsg.DeleteTopicsResponse] {
	return forwardHooks[*kmsg.DeleteTopicsRequest, *kmsg.DeleteTopicsResponse]{
		topicFields: []string{"TopicNames", "Topics.Topic", "Topics.TopicID"},
		authorize: func(c *call, req *kmsg.DeleteTopicsRequest) bool {
			if c.server.opts.DisableTopicDeletion {
				c.respond(deletionDisabledResponse(req))
				return false
			}
			requested := len(req.TopicNames) + len(req.Topics)
			refused := kmsg.NewPtrDeleteTopicsResponse()
			refuse := func(t kmsg.DeleteTopicsResponseTopic) { refused.Topics = append(refused.Topics, t) }
			mayDeleteAll := c.isAuthorizedQuietly(acl.Delete, acl.Cluster, acl.ClusterName)
			refuseIfDenied := func(name string, id [16]byte) bool {
				return !mayDeleteAll && c.denyTopicDeletion(name, id, refuse)
			}
			req.TopicNames = slices.DeleteFunc(req.TopicNames, func(name string) bool {
				return refuseIfDenied(name, [16]byte{})
			})
			req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
				if t.Topic != nil {
					return refuseIfDenied(*t.Topic, [16]byte{})
				}
				name, known := c.server.opts.Engine.TopicName(t.TopicID)
				if !known && c.server.opts.Engine.IsRemote() {
					refuse(unknownTopicIDResult(t.TopicID))
					return true
				}
				return known && refuseIfDenied(name, t.TopicID)
			})
			if len(refused.Topics) > 0 {
				c.partialErrors = append(c.partialErrors, refused)
			}
			if requested > 0 && len(req.TopicNames)+len(req.Topics) == 0 {
				c.respond(emptyResponse(req))
				return false
			}
			return true
		},
	}
}

// deletionDisabledResponse returns the response with delete.topic.enable=false. Kafka checks no permission first.
func deletionDisabledResponse(req *kmsg.DeleteTopicsRequest) kmsg.Response {
	const firstVersionWithError = 3
	code := kerr.TopicDeletionDisabled.Code
	if req.Version < firstVersionWithError {
		code = kerr.InvalidRequest.Code
	}
	return errorResponse(req, code, "")
}

// unknownTopicIDResult returns the DeleteTopics result for a topic ID that does not exist.
func unknownTopicIDResult(id [16]byte) kmsg.DeleteTopicsResponseTopic {
	t := kmsg.NewDeleteTopicsResponseTopic()
	t.TopicID = id
	t.ErrorCode = kerr.UnknownTopicID.Code
	t.ErrorMessage = new("This server does not host this topic ID.")
	return t
}

// denyTopicDeletion reports whether the client is denied the deletion of a topic, and if so passes the error result to
// refuse. id is zero if the request identifies the topic by name. A missing topic is not denied to a client that may
// describe it.
func (c *call) denyTopicDeletion(name string, id [16]byte, refuse func(kmsg.DeleteTopicsResponseTopic)) bool {
	byID := id != [16]byte{}
	mayDescribe := c.isAuthorized(acl.Describe, acl.Topic, name)
	if c.isAuthorized(acl.Delete, acl.Topic, name) && (byID || mayDescribe) {
		return false
	}
	_, exists := c.server.opts.Engine.TopicID(name)
	if !exists && mayDescribe {
		return false // the engine reports that the topic does not exist
	}
	t := kmsg.NewDeleteTopicsResponseTopic()
	t.TopicID = id
	t.ErrorCode = kerr.TopicAuthorizationFailed.Code
	t.ErrorMessage = new(authorizationMessage(acl.Topic))
	if !byID || mayDescribe {
		t.Topic = &name
	}
	refuse(t)
	return true
}
