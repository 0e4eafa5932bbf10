package api

import (
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// finalShareEpoch is the session epoch that closes a share session.
const finalShareEpoch = -1

// shareSession tracks the partitions that one member of a share group fetches over a connection. A ShareFetch names
// only the changes to its session, but Kafka authorizes all of the session's topics on every request. A topic that the
// client may not read is removed from the engine's session, which would otherwise keep acquiring its records. It is
// added back once the client may read it. Only the connection's request in flight uses a shareSession.
type shareSession struct {
	partitions map[[16]byte]map[int32]struct{}
	withheld   map[[16]byte]struct{} // topics that were removed from the engine's session
}

// updatedBy returns a copy of the session with the added and forgotten partitions of req applied. s may be nil.
func (s *shareSession) updatedBy(req *kmsg.ShareFetchRequest) *shareSession {
	next := &shareSession{partitions: map[[16]byte]map[int32]struct{}{}, withheld: map[[16]byte]struct{}{}}
	if s != nil {
		maps.Copy(next.withheld, s.withheld)
		for id, partitions := range s.partitions {
			next.partitions[id] = maps.Clone(partitions)
		}
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		if next.partitions[t.TopicID] == nil {
			next.partitions[t.TopicID] = map[int32]struct{}{}
		}
		for j := range t.Partitions {
			next.partitions[t.TopicID][t.Partitions[j].Partition] = struct{}{}
		}
	}
	for _, t := range req.ForgottenTopicsData {
		for _, p := range t.Partitions {
			delete(next.partitions[t.TopicID], p)
		}
		if len(next.partitions[t.TopicID]) == 0 {
			delete(next.partitions, t.TopicID)
			delete(next.withheld, t.TopicID)
		}
	}
	return next
}

// shareSessionKey returns the key of a member's share session.
func shareSessionKey(group, member *string) string {
	key := *group
	if member != nil {
		key += "\x00" + *member
	}
	return key
}

// authorizeShareSession authorizes all topics of a share session, and rewrites req so that the engine serves only the
// allowed ones. It keeps the updated session in c.nextShareSession. It returns false if it has sent an error response,
// because the group ID is missing or the session is unknown.
func (c *call) authorizeShareSession(req *kmsg.ShareFetchRequest) bool {
	if req.GroupID == nil {
		c.respondError(req, kerr.InvalidRequest, "")
		return false
	}
	if c.server.opts.Authorizer == nil {
		return true
	}
	c.recordACLChanges()
	current := c.session.shareSessions[shareSessionKey(req.GroupID, req.MemberID)]
	if current == nil && req.ShareSessionEpoch != 0 {
		c.respondError(req, kerr.ShareSessionNotFound, "") // a session of another connection cannot be continued here
		return false
	}
	if req.ShareSessionEpoch == 0 { // epoch 0 opens a new session
		current = nil
	}
	next := current.updatedBy(req)
	requested := requestedTopicIDs(req)
	c.removeUnreadableTopics(req)
	authorized := requestedTopicIDs(req)
	refused := kmsg.NewPtrShareFetchResponse()
	for id, partitions := range next.partitions {
		name, known := c.server.opts.Engine.TopicName(id)
		var allowed bool
		switch {
		case authorized[id]:
			allowed = true
		// An unknown ID cannot be authorized. It may still go to an embedded engine, which reports it as unknown.
		case !known:
			allowed = !c.server.opts.Engine.IsRemote()
		case !requested[id]: // An earlier request added this topic, so removeUnreadableTopics has not checked it.
			allowed = c.checkPermission(acl.Read, acl.Topic, name, len(partitions), true)
		}
		// Make the engine forget a topic that is denied, and add back a withheld topic that is allowed again.
		_, withheld := next.withheld[id]
		switch {
		case !allowed:
			next.withheld[id] = struct{}{}
			forgotten := kmsg.NewShareFetchRequestForgottenTopicsData()
			forgotten.TopicID, forgotten.Partitions = id, slices.Sorted(maps.Keys(partitions))
			if req.ShareSessionEpoch > 0 {
				req.ForgottenTopicsData = append(req.ForgottenTopicsData, forgotten)
			}
			if !requested[id] {
				refused.Topics = append(refused.Topics,
					shareFetchErrorTopic(id, forgotten.Partitions, withheldErrorCode(known)))
			}
		case withheld:
			delete(next.withheld, id)
			req.Topics = append(req.Topics, shareFetchRequestTopic(id, partitions))
		}
	}
	if len(refused.Topics) > 0 {
		c.partialErrors = append(c.partialErrors, refused)
	}
	c.nextShareSession = next
	return true
}

// requestedTopicIDs returns the set of topic IDs in req.Topics.
func requestedTopicIDs(req *kmsg.ShareFetchRequest) map[[16]byte]bool {
	ids := make(map[[16]byte]bool, len(req.Topics))
	for i := range req.Topics {
		ids[req.Topics[i].TopicID] = true
	}
	return ids
}

// withheldErrorCode returns the error code for a withheld topic: TOPIC_AUTHORIZATION_FAILED if its ID is known, and
// UNKNOWN_TOPIC_ID otherwise.
func withheldErrorCode(known bool) int16 {
	if known {
		return kerr.TopicAuthorizationFailed.Code
	}
	return kerr.UnknownTopicID.Code
}

// removeUnreadableTopics removes the topics that the client may not read from a share request, and unknown topic IDs if
// the engine is remote. The request goes to the engine even if no topic is left, because the session's epoch must
// advance.
func (c *call) removeUnreadableTopics(req kmsg.Request) {
	c.removeUnknownTopicIDs(req)
	topics := permission{acl.Read, acl.Topic, "Topics"}
	topicsField := reflect.ValueOf(req).Elem().FieldByName(topics.field)
	if removed := c.removeUnauthorized(req, topics, topicsField); removed != nil {
		c.partialErrors = append(c.partialErrors, partialErrorResponse(removed, kerr.TopicAuthorizationFailed.Code, ""))
	}
}

// shareFetchRequestTopic returns a ShareFetch request entry that adds the given partitions of a topic to the session.
func shareFetchRequestTopic(id [16]byte, partitions map[int32]struct{}) kmsg.ShareFetchRequestTopic {
	t := kmsg.NewShareFetchRequestTopic()
	t.TopicID = id
	for _, partition := range slices.Sorted(maps.Keys(partitions)) {
		p := kmsg.NewShareFetchRequestTopicPartition()
		p.Partition = partition
		t.Partitions = append(t.Partitions, p)
	}
	return t
}

// shareFetchErrorTopic returns a ShareFetch result in which the given partitions of a topic fail with code.
func shareFetchErrorTopic(id [16]byte, partitions []int32, code int16) kmsg.ShareFetchResponseTopic {
	t := kmsg.NewShareFetchResponseTopic()
	t.TopicID = id
	for _, partition := range partitions {
		t.Partitions = append(t.Partitions, emptySharePartition(partition, code))
	}
	return t
}

// emptySharePartition returns a ShareFetch result for a partition, with an error code and with empty records instead of
// null.
func emptySharePartition(partition int32, code int16) kmsg.ShareFetchResponseTopicPartition {
	p := kmsg.NewShareFetchResponseTopicPartition()
	p.Partition, p.ErrorCode, p.Records = partition, code, []byte{}
	return p
}

// finishShareFetch stores the updated share session, or deletes it if the request failed or closed it. If the ACLs
// changed while the request waited, it also replaces the records of topics that the client may no longer read with
// errors. Without an authorizer it does nothing, because sessions are not tracked.
func (c *call) finishShareFetch(req *kmsg.ShareFetchRequest, resp *kmsg.ShareFetchResponse) {
	if c.server.opts.Authorizer == nil {
		return
	}
	if resp.ErrorCode != 0 {
		c.partialErrors, c.nextShareSession = nil, nil
	}
	c.storeShareSession(shareSessionKey(req.GroupID, req.MemberID), req.ShareSessionEpoch, c.nextShareSession)
	if !c.aclsChanged() {
		return
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		name, known := c.server.opts.Engine.TopicName(t.TopicID)
		if known && c.checkPermission(acl.Read, acl.Topic, name, max(len(t.Partitions), 1), true) {
			continue
		}
		for j := range t.Partitions {
			p := emptySharePartition(t.Partitions[j].Partition, withheldErrorCode(known))
			p.AcknowledgeErrorCode = t.Partitions[j].AcknowledgeErrorCode
			p.AcknowledgeErrorMessage = t.Partitions[j].AcknowledgeErrorMessage
			t.Partitions[j] = p
		}
	}
}

// storeShareSession stores the share session s under key. It deletes the stored session instead if s is nil or epoch is
// finalShareEpoch.
func (c *call) storeShareSession(key string, epoch int32, s *shareSession) {
	switch {
	case s == nil || epoch == finalShareEpoch:
		delete(c.session.shareSessions, key)
	case c.session.shareSessions == nil:
		c.session.shareSessions = map[string]*shareSession{key: s}
	default:
		c.session.shareSessions[key] = s
	}
}
