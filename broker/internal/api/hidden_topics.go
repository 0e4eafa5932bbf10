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
// them. It leaves the request unchanged for a few APIs, listed below. It returns false if it has sent the response,
// because nothing is left to forward or the request must fail as a whole.
func (c *call) removeHiddenTopics(req kmsg.Request) bool {
	if c.server.opts.Hidden == nil || !c.server.opts.Engine.IsRemote() {
		return true // an embedded engine has no hidden topics
	}
	reqValue := reflect.ValueOf(req).Elem()
	if names := reqValue.FieldByName("SubscribedTopicNames"); names.IsValid() {
		// Hidden topics are dropped from a subscription without an error, because subscribing to a missing topic is not
		// an error either. A nil list stays nil, which means that the subscription is unchanged.
		list, _ := reflect.TypeAssert[[]string](names)
		visible := slices.DeleteFunc(slices.Clone(list), c.server.isHidden)
		names.Set(reflect.ValueOf(visible))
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
	for _, fieldName := range []string{"Topics", "TopicNames"} {
		field := reqValue.FieldByName(fieldName)
		if !field.IsValid() || field.Len() == 0 {
			continue
		}
		isHidden := func(topic string, hasName bool, _ reflect.Value) bool {
			return hasName && c.server.isHidden(topic)
		}
		removed := c.removeElements(req, permission{resourceType: acl.Topic, field: fieldName}, field, isHidden)
		if removed == nil {
			continue
		}
		c.partialErrors = append(c.partialErrors, partialErrorResponse(removed, kerr.UnknownTopicOrPartition.Code, ""))
		txn, isTxn := req.(*kmsg.AddPartitionsToTxnRequest)
		switch {
		case isTxn && len(txn.Topics) > 0:
			// Partitions are added to a transaction either all or not at all, so the remaining ones fail too.
			c.respond(errorResponse(req, kerr.OperationNotAttempted.Code, ""))
			return false
		case field.Len() == 0 && !hasOtherTopics(reqValue, fieldName):
			c.respond(emptyResponse(req))
			return false
		}
	}
	return true
}

// removeHiddenTopicsByID is [call.removeHiddenTopics] for requests with topic IDs. Package engine never resolves the ID
// of a hidden topic, so removing all unknown IDs also removes the hidden topics.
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

// hasOtherTopics reports whether req has a non-empty topic list in a field other than exceptField.
func hasOtherTopics(req reflect.Value, exceptField string) bool {
	for _, fieldName := range []string{"Topics", "TopicNames"} {
		if f := req.FieldByName(fieldName); fieldName != exceptField && f.IsValid() && f.Len() > 0 {
			return true
		}
	}
	return false
}

// isHiddenResource reports whether a config resource is a hidden topic.
func (s *Server) isHiddenResource(kind kmsg.ConfigResourceType, name string) bool {
	return kind == kmsg.ConfigResourceTypeTopic && s.isHidden(name)
}
