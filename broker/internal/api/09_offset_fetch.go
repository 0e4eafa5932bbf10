package api

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// offsetFetch returns the committed offsets of groups.
//
// Versions: 1-10.
// Needs: DESCRIBE on GROUP, then DESCRIBE on each TOPIC.
// Differs from Kafka: nothing known.
func offsetFetch() forwardHooks[*kmsg.OffsetFetchRequest, *kmsg.OffsetFetchResponse] {
	return forwardHooks[*kmsg.OffsetFetchRequest, *kmsg.OffsetFetchResponse]{
		topicFields: []string{"Topics.Topic", "Groups.Topics.Topic", "Groups.Topics.TopicID"},
		authorize: func(c *call, req *kmsg.OffsetFetchRequest) bool {
			if req.Version < firstBatchedOffsetFetchVersion {
				return c.authorize(req, permission{acl.Describe, acl.Group, "Group"},
					permission{acl.Describe, acl.Topic, "Topics"})
			}
			// If the request names a group twice, the engine responds only to the first entry, so the later entries are
			// removed.
			seenGroups := map[string]bool{}
			req.Groups = slices.DeleteFunc(req.Groups, func(g kmsg.OffsetFetchRequestGroup) bool {
				duplicate := seenGroups[g.Group]
				seenGroups[g.Group] = true
				return duplicate
			})
			if !c.authorize(req, permission{acl.Describe, acl.Group, "Groups"}) {
				return false
			}
			for i := range req.Groups {
				c.authorizeGroupTopics(&req.Groups[i])
			}
			return true
		},
		after: func(c *call, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) {
			c.normalizeOffsets(resp)
			if c.server.opts.Authorizer == nil {
				return
			}
			if req.Version < firstBatchedOffsetFetchVersion && req.Topics == nil {
				resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool {
					return !c.isAuthorizedQuietly(acl.Describe, acl.Topic, t.Topic)
				})
			}
			wantsAllTopics := map[string]bool{} // true for a group whose entry requests all topics
			for _, g := range req.Groups {
				wantsAllTopics[g.Group] = g.Topics == nil
			}
			for i := range resp.Groups {
				g := &resp.Groups[i]
				if wantsAllTopics[g.Group] {
					g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
						return c.shouldOmitOffsets(&t)
					})
				}
				g.Topics = append(g.Topics, c.deniedOffsets[g.Group]...)
			}
		},
	}
}

// shouldOmitOffsets reports whether a topic must be omitted from the response to a request for all of a group's topics.
// That is the case if the client may not describe the topic, or if a remote engine returned a topic ID whose name is
// unknown and so cannot be authorized.
func (c *call) shouldOmitOffsets(t *kmsg.OffsetFetchResponseGroupTopic) bool {
	name, known := c.resourceName(reflect.ValueOf(*t), acl.Topic)
	if !known {
		return c.server.opts.Engine.IsRemote()
	}
	return !c.isAuthorizedQuietly(acl.Describe, acl.Topic, name)
}

// normalizeOffsets replaces null offset metadata with empty strings, and sets UNKNOWN_TOPIC_ID on the partitions of
// unknown topic IDs.
func (c *call) normalizeOffsets(resp *kmsg.OffsetFetchResponse) {
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			replaceNullWithEmpty(&resp.Topics[i].Partitions[j].Metadata)
		}
	}
	for i := range resp.Groups {
		for j := range resp.Groups[i].Topics {
			c.normalizeTopicOffsets(&resp.Groups[i].Topics[j])
		}
	}
}

// normalizeTopicOffsets is [call.normalizeOffsets] for one topic of a group.
func (c *call) normalizeTopicOffsets(t *kmsg.OffsetFetchResponseGroupTopic) {
	const firstVersionWithIDs = 10
	known := true
	if c.header.Version >= firstVersionWithIDs {
		_, known = c.server.opts.Engine.TopicName(t.TopicID)
	}
	for i := range t.Partitions {
		replaceNullWithEmpty(&t.Partitions[i].Metadata)
		if !known {
			t.Partitions[i].ErrorCode = kerr.UnknownTopicID.Code
		}
	}
}

// replaceNullWithEmpty sets a nullable string field to "" if it is null.
func replaceNullWithEmpty(text **string) {
	if *text == nil {
		*text = new(string)
	}
}

// firstBatchedOffsetFetchVersion is the first OffsetFetch version in which a request can name several groups.
const firstBatchedOffsetFetchVersion = 8

// authorizeGroupTopics removes the topics that the client may not describe from one group of an OffsetFetch request,
// and saves their error results in c.deniedOffsets. With an authorizer and a remote engine, it also removes unknown
// topic IDs, which cannot be authorized.
func (c *call) authorizeGroupTopics(group *kmsg.OffsetFetchRequestGroup) {
	if group.Topics == nil {
		return
	}
	kept := make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(group.Topics)) // not nil, which would request all topics
	for _, t := range group.Topics {
		name, hasName := c.resourceName(reflect.ValueOf(t), acl.Topic)
		code := kerr.TopicAuthorizationFailed.Code
		switch {
		case !hasName && c.server.opts.Engine.IsRemote() && c.server.opts.Authorizer != nil:
			code = kerr.UnknownTopicID.Code
		case !hasName, c.checkPermission(acl.Describe, acl.Topic, name, max(len(t.Partitions), 1), true):
			kept = append(kept, t)
			continue
		}
		refused := kmsg.NewOffsetFetchResponseGroupTopic()
		refused.Topic, refused.TopicID = t.Topic, t.TopicID
		for _, partition := range t.Partitions {
			p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			p.Partition = partition
			p.ErrorCode = code
			p.Offset, p.LeaderEpoch = -1, -1 // unknown
			p.Metadata = new(string)
			refused.Partitions = append(refused.Partitions, p)
		}
		if c.deniedOffsets == nil {
			c.deniedOffsets = map[string][]kmsg.OffsetFetchResponseGroupTopic{}
		}
		c.deniedOffsets[group.Group] = append(c.deniedOffsets[group.Group], refused)
	}
	group.Topics = kept
}
