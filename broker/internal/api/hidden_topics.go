package api

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Brokers that share a metadata log keep it in topics, which may be in the upstream cluster. These topics are hidden
// from clients, which cannot create them and get the same responses as for a topic that does not exist. This file
// handles requests that name a hidden topic. Package engine handles topic lists and topic IDs.

// isHidden reports whether a topic is hidden from clients.
func (s *Server) isHidden(topic string) bool { return s.opts.Hidden != nil && s.opts.Hidden(topic) }

// removeHiddenTopics removes the hidden topics from a request before it goes to the engine, and records errors for
// them. It returns false if it has sent the response, because nothing is left to forward.
func (c *call) removeHiddenTopics(req kmsg.Request) bool {
	if c.server.opts.Hidden == nil || !c.server.opts.Engine.IsRemote() {
		return true // an embedded engine has no hidden topics
	}
	v := reflect.ValueOf(req).Elem()
	if names := v.FieldByName("SubscribedTopicNames"); names.IsValid() {
		// A subscription to a missing topic is not an error. A nil list stays nil, which means that the subscription is
		// unchanged.
		list, _ := reflect.TypeAssert[[]string](names)
		names.Set(reflect.ValueOf(slices.DeleteFunc(slices.Clone(list), c.server.isHidden)))
		return true
	}
	switch req.(type) {
	// The CreateTopics handler rejects hidden topics itself, and package engine hides them in Metadata responses.
	case *kmsg.MetadataRequest, *kmsg.CreateTopicsRequest:
		return true
	case *kmsg.OffsetFetchRequest, *kmsg.DescribeLogDirsRequest, *kmsg.ListPartitionReassignmentsRequest:
		return true // a missing topic is not an error in these APIs
	}
	if c.usesTopicIDs() {
		return c.removeHiddenTopicsByID(req)
	}
	for _, name := range []string{"Topics", "TopicNames"} {
		field := v.FieldByName(name)
		if !field.IsValid() || field.Len() == 0 {
			continue
		}
		removed := c.removeElements(req, permission{resourceType: acl.Topic, field: name}, field, func(topic string, named bool, _ reflect.Value) bool {
			return named && c.server.isHidden(topic)
		})
		if removed == nil {
			continue
		}
		c.partialErrors = append(c.partialErrors, partialErrorResponse(removed, kerr.UnknownTopicOrPartition.Code, ""))
		switch txn, ok := req.(*kmsg.AddPartitionsToTxnRequest); {
		case ok && len(txn.Topics) > 0:
			c.respond(errorResponse(req, kerr.OperationNotAttempted.Code, "")) // the partitions are added all or none
			return false
		case field.Len() == 0 && !hasOtherTopics(v, name):
			c.respond(emptyResponse(req))
			return false
		}
	}
	return true
}

// removeHiddenTopicsByID is [call.removeHiddenTopics] for requests with topic IDs. The ID of a hidden topic is never
// known, so it removes all unknown IDs.
func (c *call) removeHiddenTopicsByID(req kmsg.Request) bool {
	switch req.(type) {
	// The topics of these requests belong to a session: see [call.authorizeShareSession].
	case *kmsg.ShareFetchRequest, *kmsg.ShareAcknowledgeRequest:
		return true
	}
	if field := c.removeUnknownTopicIDs(req); field.Len() == 0 && len(c.partialErrors) > 0 {
		c.respond(emptyResponse(req))
		return false
	}
	return true
}

// hasOtherTopics reports whether req has a non-empty topic list in a field other than name.
func hasOtherTopics(req reflect.Value, name string) bool {
	for _, other := range []string{"Topics", "TopicNames"} {
		if f := req.FieldByName(other); other != name && f.IsValid() && f.Len() > 0 {
			return true
		}
	}
	return false
}

// isHiddenResource reports whether a config resource is a hidden topic.
func (s *Server) isHiddenResource(kind kmsg.ConfigResourceType, name string) bool {
	return kind == kmsg.ConfigResourceTypeTopic && s.isHidden(name)
}
