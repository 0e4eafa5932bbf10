package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
)

// fetch reads record batches from partitions, waiting up to the client's MaxWaitMillis.
//
// Versions: 4-18.
// Needs: READ on each TOPIC; CLUSTER_ACTION on CLUSTER for a follower.
// Quota: consumer_byte_rate, on the size of the response and the partial batches that Kafka would add; none for a
// follower.
// Differs from Kafka: there are no fetch sessions, because an incremental Fetch names no topic and would miss ACL
// changes. The session ID is always 0, so clients send full requests. A response holds at most 8 MiB, less when many
// are in flight, and one batch while clients leave much data unread. A lagging consumer with a quota gets up to 64 MiB.
func fetch() forwardHooks[*kmsg.FetchRequest, *kmsg.FetchResponse] {
	return forwardHooks[*kmsg.FetchRequest, *kmsg.FetchResponse]{
		topicFields: []string{"Topics.Topic", "Topics.TopicID", "ForgottenTopics.Topic", "ForgottenTopics.TopicID"},
		authorize: func(c *call, req *kmsg.FetchRequest) bool {
			c.recordACLChanges()
			req.MaxBytes = min(req.MaxBytes, c.server.opts.FetchMaxBytes)
			req.MinBytes = min(req.MinBytes, req.MaxBytes)
			// A request without a replica ID is from a consumer. Any other is from a follower.
			if req.ReplicaID < 0 && req.ReplicaState.ID < 0 {
				c.capFetch(req, &req.MaxBytes, &req.MinBytes)
				return c.authorize(req, permission{acl.Read, acl.Topic, "Topics"})
			}
			if !c.isAuthorized(acl.ClusterAction, acl.Cluster, acl.ClusterName) {
				c.partialErrors = append(c.partialErrors,
					partialErrorResponse(req, kerr.TopicAuthorizationFailed.Code, ""))
				c.respond(emptyResponse(req))
				return false
			}
			return true
		},
		send: (*call).sendFetch,
		after: func(c *call, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
			resp.SessionID = 0
			c.reauthorizeFetch(resp)
			if c.countsPartialBatches() {
				c.partialBytes = partialBatchBytes(req, resp)
			}
			freeBytes := maxUnsentBytes - c.server.opts.Unsent()
			c.sizeHint = trimFetchResponse(resp, freeBytes)
			const firstVersionWithLeaderHints = 16
			hints := c.newLeaderHints(req.Version >= firstVersionWithLeaderHints)
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					p := &resp.Topics[i].Partitions[j]
					hints.addOrClear(&p.CurrentLeader.LeaderID, &p.CurrentLeader.LeaderEpoch)
					if p.PreferredReadReplica >= 0 && !hints.brokers.isReachable(p.PreferredReadReplica) {
						p.PreferredReadReplica = noNode
					}
				}
			}
			resp.Brokers = hintedEndpoints[kmsg.FetchResponseBroker](hints)
		},
	}
}

// recordACLChanges saves the ACL change counter in c.aclChanges, so that [call.aclsChanged] can detect a change while a
// fetch waits for records.
func (c *call) recordACLChanges() {
	if authorizer := c.server.opts.Authorizer; authorizer != nil {
		c.aclChanges = authorizer.Index.Changes()
	}
}

// aclsChanged reports whether the ACLs have changed since [call.recordACLChanges].
func (c *call) aclsChanged() bool {
	authorizer := c.server.opts.Authorizer
	return authorizer != nil && authorizer.Index.Changes() != c.aclChanges
}

// reauthorizeFetch checks the topics of a Fetch response again if the ACLs have changed while the request waited. It
// replaces the partitions of a topic that the client may no longer read with errors.
func (c *call) reauthorizeFetch(resp *kmsg.FetchResponse) {
	if !c.aclsChanged() {
		return
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		name := t.Topic
		if name == "" {
			name, _ = c.server.opts.Engine.TopicName(t.TopicID)
		}
		code := kerr.TopicAuthorizationFailed.Code
		switch {
		case name == "":
			code = kerr.UnknownTopicID.Code // the topic was deleted meanwhile, so there is no name to authorize
		case c.isAuthorized(acl.Read, acl.Topic, name):
			continue
		}
		for j := range t.Partitions {
			refused := kmsg.NewFetchResponseTopicPartition()
			refused.Partition, refused.ErrorCode = t.Partitions[j].Partition, code
			refused.HighWatermark, refused.LastStableOffset, refused.LogStartOffset = -1, -1, -1
			refused.RecordBatches = []byte{}
			t.Partitions[j] = refused
		}
	}
}

// trimFetchResponse limits the records in resp to budget bytes, and returns the approximate size of the trimmed
// response in bytes. The first partition that does not fit loses all its records, and so does every later partition.
// The first batch of the response is always kept, so that the consumer makes progress.
//
// A response can exceed the budget because many fetches may be started while memory is still available.
func trimFetchResponse(resp *kmsg.FetchResponse, budget int64) (size int) {
	const partitionOverhead = 100 // approximate bytes of a partition's result without its records
	noRecordsYet := true
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			budget -= int64(len(p.RecordBatches))
			switch {
			case len(p.RecordBatches) == 0 || budget >= 0:
			case noRecordsYet:
				p.RecordBatches = firstBatch(p.RecordBatches)
			default:
				p.RecordBatches = []byte{}
			}
			noRecordsYet = noRecordsYet && len(p.RecordBatches) == 0
			size += partitionOverhead + len(p.RecordBatches)
		}
	}
	return size
}

// firstBatch returns a copy of the first record batch, because a subslice would keep the memory of all batches alive.
// Input that is shorter than a batch header is returned unchanged.
func firstBatch(batches []byte) []byte {
	if len(batches) < batch.HeaderSize {
		return batches
	}
	size := max(batch.Size(batches), batch.HeaderSize)
	size = min(size, int64(len(batches)))
	return slices.Clone(batches[:size])
}
