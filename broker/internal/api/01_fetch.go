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
// Quota: consumer_byte_rate, on the size of the response and the partial batches that Kafka would add; none for a follower.
// Differs from Kafka: there are no fetch sessions, because an incremental Fetch names no topic and would miss ACL changes.
// The session ID is always 0, so clients send full requests. A response holds at most 8 MiB, less when many are in flight,
// and one batch while clients leave much data unread. A lagging consumer with a quota gets up to 64 MiB.
func fetch() through[*kmsg.FetchRequest, *kmsg.FetchResponse] {
	return through[*kmsg.FetchRequest, *kmsg.FetchResponse]{
		topics: []string{"Topics.Topic", "Topics.TopicID", "ForgottenTopics.Topic", "ForgottenTopics.TopicID"},
		permit: func(q *call, req *kmsg.FetchRequest) bool {
			q.noteRules()
			req.MaxBytes = min(req.MaxBytes, q.server.o.FetchMaxBytes)
			req.MinBytes = min(req.MinBytes, req.MaxBytes)
			if req.ReplicaID < 0 && req.ReplicaState.ID < 0 {
				q.capFetch(req, &req.MaxBytes, &req.MinBytes)
				return q.permit(req, right{acl.Read, acl.Topic, "Topics"})
			}
			if !q.may(acl.ClusterAction, acl.Cluster, acl.ClusterName) {
				q.refused = append(q.refused, refusedParts(req, kerr.TopicAuthorizationFailed.Code, ""))
				q.answer(emptyResponse(req))
				return false
			}
			return true
		},
		send: (*call).sendFetch,
		after: func(q *call, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
			resp.SessionID = 0
			q.withdraw(resp)
			if q.countsPartialBatches() {
				q.partial = partialBatchBytes(req, resp)
			}
			q.size = shorten(resp, unsentMost-q.server.o.Unsent())
			leaders := q.hints(req.Version >= 16)
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					p := &resp.Topics[i].Partitions[j]
					leaders.leader(&p.CurrentLeader.LeaderID, &p.CurrentLeader.LeaderEpoch)
					if p.PreferredReadReplica >= 0 && !leaders.faces.leads(p.PreferredReadReplica) {
						p.PreferredReadReplica = noNode
					}
				}
			}
			resp.Brokers = endpoints[kmsg.FetchResponseBroker](leaders)
		},
	}
}

// noteRules remembers what the rules were when a request was let through that may wait.
func (q *call) noteRules() {
	if a := q.server.o.Authorizer; a != nil {
		q.aclChanges = a.Index.Changes()
	}
}

// rulesChanged tells whether what was allowed then may not be any more.
func (q *call) rulesChanged() bool {
	a := q.server.o.Authorizer
	return a != nil && a.Index.Changes() != q.aclChanges
}

// withdraw takes out of an answer what its reader was let read when the request came, and is not any more.
func (q *call) withdraw(resp *kmsg.FetchResponse) {
	if !q.rulesChanged() {
		return
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		name := t.Topic
		if name == "" {
			name, _ = q.server.o.Engine.TopicName(t.TopicID)
		}
		code := kerr.TopicAuthorizationFailed.Code
		switch {
		case name == "":
			code = kerr.UnknownTopicID.Code // gone meanwhile, and with it what could be asked for
		case q.may(acl.Read, acl.Topic, name):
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

// shorten takes records out of an answer that is larger than there is room for: many were on their way
// when there still was. The first batch stays. It returns about how large the answer is then.
func shorten(resp *kmsg.FetchResponse, room int64) (size int) {
	const perPartition = 100
	first := true
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			room -= int64(len(p.RecordBatches))
			switch {
			case len(p.RecordBatches) == 0 || room >= 0:
			case first:
				p.RecordBatches = firstBatch(p.RecordBatches)
			default:
				p.RecordBatches = []byte{}
			}
			first = first && len(p.RecordBatches) == 0
			size += perPartition + len(p.RecordBatches)
		}
	}
	return size
}

// firstBatch is a copy of the first of some batches: a part would keep the memory of all.
func firstBatch(batches []byte) []byte {
	if len(batches) < batch.HeaderSize {
		return batches
	}
	return slices.Clone(batches[:min(max(batch.Size(batches), batch.HeaderSize), int64(len(batches)))])
}
