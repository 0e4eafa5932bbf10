package engine

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

const (
	// maxWaitMillis limits the wait time of a Fetch or ShareFetch, because kfake keeps such a request waiting even
	// after its client has disconnected.
	maxWaitMillis = 60_000
	// readCommitted is the value of the isolation level read_committed.
	readCommitted = 1
	// consumerReplicaID is the replica ID in a request that comes from a consumer rather than from a broker.
	consumerReplicaID = -1
)

// planFetch limits a Fetch request's wait time and size, and disables fetch sessions: an incremental fetch does not
// name its topics, so the client's permissions could not be checked again. Responses therefore have session ID 0, which
// makes clients send full fetches, and an incremental fetch gets FETCH_SESSION_ID_NOT_FOUND. A response from kfake is
// completed by [completeFetch].
func planFetch(e *Engine, req *kmsg.FetchRequest) (requestPlan, error) {
	const firstVersionWithMaxBytes, firstVersionWithSessions = 3, 7
	elements := len(req.Topics)
	for i := range req.Topics {
		elements += len(req.Topics[i].Partitions)
	}
	if elements > maxElements {
		return requestPlan{}, refuse(req, kerr.InvalidRequest, "too many elements")
	}
	if req.Version >= firstVersionWithSessions && req.SessionEpoch > 0 {
		resp, _ := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
		return requestPlan{response: resp}, nil
	}
	out := *req
	out.ReplicaID = consumerReplicaID
	out.ReplicaState = kmsg.NewFetchRequestReplicaState()
	out.SessionID, out.SessionEpoch, out.ForgottenTopics = 0, -1, nil // a full fetch without a session
	out.MaxWaitMillis = min(max(out.MaxWaitMillis, 0), maxWaitMillis)
	out.MaxBytes = min(max(out.MaxBytes, 0), link.MaxFetchBytes)
	if req.Version < firstVersionWithMaxBytes {
		out.MaxBytes = link.MaxFetchBytes
	}
	if e.remote == nil {
		const firstVersionWithLogStart = 5 // correctPartitions needs the log start offset
		out.Version = max(req.Version, firstVersionWithLogStart)
		return planKfakeFetch(&out, req.Version), nil
	}
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.FetchResponse)
		r.SessionID = 0
		return r, nil
	}}, nil
}

// When a response reaches MaxBytes, kfake stops in the middle of a partition. It omits all later partitions, which
// makes clients discard the response. It also omits that partition's aborted transactions, which makes clients deliver
// aborted records.
//
// The functions below get the missing parts with a follow-up Fetch. That request has no overall size limit. The limit
// of the interrupted partition is the size of the records that are read again. The other partitions have a limit of 0,
// for which kfake returns one batch at most.

// planKfakeFetch returns a plan that sends req to kfake, and completes the response in the client's version.
func planKfakeFetch(req *kmsg.FetchRequest, clientVersion int16) requestPlan {
	return requestPlan{req: req, next: func(resp kmsg.Response) (requestPlan, error) {
		r, _ := resp.(*kmsg.FetchResponse)
		r.Version = clientVersion
		return completeFetch(req, r), nil
	}}
}

// completeFetch takes kfake's response to req, and returns a plan that fetches the partitions and aborted transactions
// that kfake omitted. If nothing is missing, the plan just returns resp. Either way the plan applies
// [correctPartitions].
func completeFetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) requestPlan {
	// The partitions in resp are the first ones of req, because kfake works in request order.
	returnedPartitions := 0
	for i := range resp.Topics {
		returnedPartitions += len(resp.Topics[i].Partitions)
	}
	rereadBytes := 0 // how many bytes of the last returned partition must be read again
	if req.IsolationLevel == readCommitted && returnedPartitions > 0 {
		lastReturnedTopic := &withoutFirstPartitions(req, returnedPartitions-1).Topics[0]
		rereadBytes = removePartitionToReread(resp, lastReturnedTopic)
		if rereadBytes > 0 {
			returnedPartitions--
		}
	}
	followUp := withoutFirstPartitions(req, returnedPartitions)
	if len(followUp.Topics) == 0 || resp.ErrorCode != 0 {
		correctPartitions(resp)
		return requestPlan{response: resp}
	}
	// The follow-up does not wait, and has no overall size limit. Only a partition that is read again needs records.
	followUp.MaxWaitMillis, followUp.MinBytes = 0, 0
	followUp.MaxBytes = math.MaxInt32
	for i := range followUp.Topics {
		t := &followUp.Topics[i]
		t.Partitions = slices.Clone(t.Partitions)
		for j := range t.Partitions {
			t.Partitions[j].PartitionMaxBytes = 0
		}
	}
	followUp.Topics[0].Partitions[0].PartitionMaxBytes = int32(rereadBytes)
	return planFollowUpFetch(req, followUp, resp, rereadBytes > 0)
}

// removePartitionToReread removes the last partition of the requested topic from resp if kfake may have omitted that
// partition's aborted transactions. It returns the size in bytes of the removed records, or 0 if it removed nothing.
func removePartitionToReread(resp *kmsg.FetchResponse, requested *kmsg.FetchRequestTopic) int {
	i := slices.IndexFunc(resp.Topics, func(t kmsg.FetchResponseTopic) bool {
		if resp.Version >= link.FirstFetchByID {
			return t.TopicID == requested.TopicID
		}
		return t.Topic == requested.Topic
	})
	if i < 0 {
		return 0
	}
	t := &resp.Topics[i]
	last := len(t.Partitions) - 1
	if !mayLackAbortedTxns(&t.Partitions[last]) {
		return 0
	}
	size := len(t.Partitions[last].RecordBatches)
	t.Partitions = t.Partitions[:last]
	return size
}

// mayLackAbortedTxns reports whether kfake may have stopped in this partition before listing its aborted transactions.
func mayLackAbortedTxns(p *kmsg.FetchResponseTopicPartition) bool {
	transactional := false
	var end int64 // the offset after the last returned record
	for b := range batch.All(p.RecordBatches) {
		transactional = transactional || batch.Attributes(b)&batch.AttrTransactional != 0
		end = batch.End(b)
	}
	return transactional && len(p.AbortedTransactions) == 0 && end < p.LastStableOffset
}

// planFollowUpFetch returns a plan that sends followUp and adds the returned partitions to resp. The plan drops their
// records, because resp is full already. If keepFirstRecords is set, the first partition keeps its records.
//
// Those records may have been deleted since the first read. Then resp is no longer full, so the plan starts again with
// req, the original request.
func planFollowUpFetch(req, followUp *kmsg.FetchRequest, resp *kmsg.FetchResponse, keepFirstRecords bool) requestPlan {
	return requestPlan{req: followUp, next: func(followUpResp kmsg.Response) (requestPlan, error) {
		r, _ := followUpResp.(*kmsg.FetchResponse)
		returnedPartitions := 0
		for _, t := range r.Topics {
			for i := range t.Partitions {
				returnedPartitions++
				isReread := keepFirstRecords && returnedPartitions == 1
				if isReread && t.Partitions[i].ErrorCode != 0 {
					return planKfakeFetch(req, resp.Version), nil
				}
				if !isReread {
					t.Partitions[i].RecordBatches, t.Partitions[i].AbortedTransactions = []byte{}, nil
				}
			}
		}
		mergeFetchResponses(resp, r)
		// kfake counts the batches that it omits toward MaxBytes, so with thousands of partitions even the follow-up
		// response can be incomplete. Then fetch the remaining partitions too.
		remaining := withoutFirstPartitions(followUp, returnedPartitions)
		if returnedPartitions > 0 && len(remaining.Topics) > 0 {
			return planFollowUpFetch(req, remaining, resp, false), nil
		}
		correctPartitions(resp)
		return requestPlan{response: resp}, nil
	}}
}

// withoutFirstPartitions returns req without its first n partitions.
func withoutFirstPartitions(req *kmsg.FetchRequest, n int) *kmsg.FetchRequest {
	out := *req
	out.Topics = nil
	for _, t := range req.Topics {
		skip := min(n, len(t.Partitions))
		n -= skip
		t.Partitions = t.Partitions[skip:]
		if len(t.Partitions) > 0 {
			out.Topics = append(out.Topics, t)
		}
	}
	return &out
}

// fetchTopicKey identifies a topic in a Fetch. Each version sets only one of the two fields.
type fetchTopicKey struct {
	name string
	id   [16]byte
}

// mergeFetchResponses appends the partitions of followUp to their topics in resp, and adds the topics that resp lacks.
// If resp has no node endpoints, it takes those of followUp.
func mergeFetchResponses(resp, followUp *kmsg.FetchResponse) {
	indexByTopic := make(map[fetchTopicKey]int, len(resp.Topics))
	for i := range resp.Topics {
		indexByTopic[fetchTopicKey{resp.Topics[i].Topic, resp.Topics[i].TopicID}] = i
	}
	for _, t := range followUp.Topics {
		if i, ok := indexByTopic[fetchTopicKey{t.Topic, t.TopicID}]; ok {
			resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, t.Partitions...)
		} else {
			resp.Topics = append(resp.Topics, t)
		}
	}
	if len(resp.Brokers) == 0 {
		resp.Brokers = followUp.Brokers
	}
}

// correctPartitions flags the batches that have an append time. It also raises each last stable offset to at least the
// log start offset: kfake leaves it lower when the first records of an open transaction are deleted.
func correctPartitions(resp *kmsg.FetchResponse) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.LastStableOffset = max(p.LastStableOffset, p.LogStartOffset)
			batch.FlagAppendTimes(p.RecordBatches)
		}
	}
}
