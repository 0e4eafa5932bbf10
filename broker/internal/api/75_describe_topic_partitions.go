package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// describeTopicPartitions describes topics, one page at a time.
//
// Versions: 0.
// Needs: DESCRIBE on each TOPIC; a request for all topics omits those without it.
// Differs from Kafka: nothing known.
func describeTopicPartitions() forwardHooks[*kmsg.DescribeTopicPartitionsRequest, *kmsg.DescribeTopicPartitionsResponse] {
	return forwardHooks[*kmsg.DescribeTopicPartitionsRequest, *kmsg.DescribeTopicPartitionsResponse]{
		topicFields: []string{"Topics.Topic"},
		authorize: func(c *call, req *kmsg.DescribeTopicPartitionsRequest) bool {
			// Without ACLs and without a remote engine, which has hidden topics, there is nothing to filter.
			return c.server.opts.Authorizer == nil && !c.server.opts.Engine.IsRemote() || c.authorizeTopicPage(req)
		},
		after: func(c *call, _ *kmsg.DescribeTopicPartitionsRequest, resp *kmsg.DescribeTopicPartitionsResponse) {
			brokers := c.brokerView()
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					p := &resp.Topics[i].Partitions[j]
					// The error code is dropped: as in Kafka, this API reports an unreachable leader without an error.
					p.LeaderID, _ = brokers.advertisedLeader(p.LeaderID, p.ErrorCode, false)
					p.OfflineReplicas = brokers.offlineReplicas(p.Replicas, p.OfflineReplicas)
				}
				t := &resp.Topics[i]
				if t.Topic != nil && (t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code) {
					const requested = true // this API always returns the authorized operations
					t.AuthorizedOperations = c.authorizedOperations(requested, acl.Topic, *t.Topic)
				}
			}
		},
	}
}

// maxPartitionsPerPage is the maximum number of partitions in one response (max.request.partition.size.limit).
const maxPartitionsPerPage = 2000

// authorizeTopicPage rewrites req to name only the topics that the client may describe, starting at the request's
// cursor. Filtering the response would not be enough, because the engine's cursor to the next page could reveal another
// topic. A denied topic that req names gets an error result. authorizeTopicPage returns false if it has sent the
// response, because the cursor is invalid or no topic is left.
func (c *call) authorizeTopicPage(req *kmsg.DescribeTopicPartitionsRequest) bool {
	var names []string
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	allTopics := len(names) == 0
	if allTopics {
		names = c.server.opts.Engine.TopicNames()
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if cursor := req.Cursor; cursor != nil {
		cursorIndex, found := slices.BinarySearch(names, cursor.Topic)
		if !allTopics && cursor.Topic != "" && !found {
			c.respondError(req, kerr.InvalidRequest, "")
			return false
		}
		names = names[cursorIndex:]
	}
	// Request one topic more than can fit on a page, so that the engine returns a cursor to the next page.
	maxTopics := int(min(max(req.ResponsePartitionLimit, 1), maxPartitionsPerPage)) + 1
	refused := kmsg.NewPtrDescribeTopicPartitionsResponse()
	req.Topics = nil
	for _, name := range names {
		switch {
		case allTopics && len(req.Topics) == maxTopics:
		case allTopics && !c.isAuthorizedQuietly(acl.Describe, acl.Topic, name):
		case !allTopics && !c.isAuthorized(acl.Describe, acl.Topic, name):
			topicResult := kmsg.NewDescribeTopicPartitionsResponseTopic()
			topicResult.Topic, topicResult.ErrorCode = &name, kerr.TopicAuthorizationFailed.Code
			refused.Topics = append(refused.Topics, topicResult)
		default:
			t := kmsg.NewDescribeTopicPartitionsRequestTopic()
			t.Topic = name
			req.Topics = append(req.Topics, t)
		}
	}
	if len(refused.Topics) > 0 {
		c.partialErrors = append(c.partialErrors, refused)
	}
	if len(req.Topics) == 0 {
		c.respond(emptyResponse(req))
		return false
	}
	// If the cursor's topic was left out, the page starts at the beginning of the first remaining topic.
	if cursor := req.Cursor; cursor != nil && cursor.Topic != req.Topics[0].Topic {
		req.Cursor = nil
	}
	return true
}
