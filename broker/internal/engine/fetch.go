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
	// maxWaitMillis limits a long poll, because kfake keeps one waiting even after its client has disconnected.
	maxWaitMillis = 60_000
	// readCommitted is the value of the isolation level read_committed.
	readCommitted = 1
)

// planFetch limits a Fetch request's wait time and size, and disables fetch sessions. An incremental fetch does not
// name its topics, so the client's permissions could not be checked again. A client that gets session ID 0 sends full
// fetches. kfake's response is completed by [completeFetch].
func planFetch(e *Engine, req *kmsg.FetchRequest) (requestPlan, error) {
	n := len(req.Topics)
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	if n > maxElements {
		return requestPlan{}, refuse(req, kerr.InvalidRequest, "too many elements")
	}
	if req.Version >= 7 && req.SessionEpoch > 0 {
		resp, _ := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
		return requestPlan{response: resp}, nil
	}
	out := *req
	out.ReplicaID = -1
	out.ReplicaState = kmsg.NewFetchRequestReplicaState()
	out.SessionID, out.SessionEpoch, out.ForgottenTopics = 0, -1, nil
	out.MaxWaitMillis = min(max(out.MaxWaitMillis, 0), maxWaitMillis)
	out.MaxBytes = min(max(out.MaxBytes, 0), link.MaxFetchBytes)
	if req.Version < 3 {
		out.MaxBytes = link.MaxFetchBytes
	}
	if e.remote == nil {
		const logStartFrom = 5 // clampLastStableOffsets needs the log start offset
		out.Version = max(req.Version, logStartFrom)
		return requestPlan{req: &out, next: func(resp kmsg.Response) (requestPlan, error) {
			r, _ := resp.(*kmsg.FetchResponse)
			r.Version = req.Version
			return completeFetch(&out, r), nil
		}}, nil
	}
	return requestPlan{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.FetchResponse)
		r.SessionID = 0
		return r, nil
	}}, nil
}

// When a response reaches MaxBytes, kfake stops in the middle of a partition. It omits all later partitions, which
// makes clients discard the response. It also omits that partition's aborted transactions, which makes clients deliver
// aborted records. A second Fetch gets the missing parts. It has no overall size limit, and its partition limits allow
// only the bytes that are read again, or else one batch.

// completeFetch returns the plan that completes kfake's response to req.
func completeFetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) requestPlan {
	// The partitions in resp are the first ones of req, because kfake works in request order.
	returned := 0
	for i := range resp.Topics {
		returned += len(resp.Topics[i].Partitions)
	}
	rereadBytes := 0 // how many bytes of the last returned partition must be read again
	if req.IsolationLevel == readCommitted && returned > 0 {
		if rereadBytes = removePartitionToReread(resp, &withoutFirstPartitions(req, returned-1).Topics[0]); rereadBytes > 0 {
			returned--
		}
	}
	rest := withoutFirstPartitions(req, returned)
	if len(rest.Topics) == 0 || resp.ErrorCode != 0 {
		clampLastStableOffsets(resp)
		return requestPlan{response: resp}
	}
	rest.MaxWaitMillis, rest.MinBytes, rest.MaxBytes = 0, 0, math.MaxInt32
	for i := range rest.Topics {
		t := &rest.Topics[i]
		t.Partitions = slices.Clone(t.Partitions)
		for j := range t.Partitions {
			t.Partitions[j].PartitionMaxBytes = 0
		}
	}
	rest.Topics[0].Partitions[0].PartitionMaxBytes = int32(rereadBytes)
	return fetchRest(rest, resp, rereadBytes > 0)
}

// removePartitionToReread removes the requested topic's last partition from resp if it may lack aborted transactions.
// It returns the size of that partition's records, or 0 if it removed nothing.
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
	if !mayLackAborted(&t.Partitions[last]) {
		return 0
	}
	size := len(t.Partitions[last].RecordBatches)
	t.Partitions = t.Partitions[:last]
	return size
}

// mayLackAborted reports whether kfake may have stopped in this partition before listing its aborted transactions.
func mayLackAborted(p *kmsg.FetchResponseTopicPartition) bool {
	transactional, end := false, int64(0)
	for b := range batch.All(p.RecordBatches) {
		transactional = transactional || batch.Attributes(b)&batch.AttrTransactional != 0
		end = batch.End(b)
	}
	return transactional && len(p.AbortedTransactions) == 0 && end < p.LastStableOffset
}

// fetchRest returns a plan that fetches the partitions of rest and adds them to resp. It drops their records, except
// for those of the first partition if keepFirst is set.
func fetchRest(rest *kmsg.FetchRequest, resp *kmsg.FetchResponse, keepFirst bool) requestPlan {
	return requestPlan{req: rest, next: func(got kmsg.Response) (requestPlan, error) {
		r, _ := got.(*kmsg.FetchResponse)
		returned := 0
		for _, t := range r.Topics {
			for i := range t.Partitions {
				returned++
				if returned > 1 || !keepFirst {
					t.Partitions[i].RecordBatches, t.Partitions[i].AbortedTransactions = []byte{}, nil
				}
			}
		}
		mergeFetchResponses(resp, r)
		// kfake also counts the batches that it omits, so thousands of partitions can exceed even this MaxBytes.
		if next := withoutFirstPartitions(rest, returned); returned > 0 && len(next.Topics) > 0 {
			return fetchRest(next, resp, false), nil
		}
		clampLastStableOffsets(resp)
		return requestPlan{response: resp}, nil
	}}
}

// withoutFirstPartitions returns req without its first n partitions.
func withoutFirstPartitions(req *kmsg.FetchRequest, n int) *kmsg.FetchRequest {
	out := *req
	out.Topics = nil
	for _, t := range req.Topics {
		skip := min(n, len(t.Partitions))
		n, t.Partitions = n-skip, t.Partitions[skip:]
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

// mergeFetchResponses appends the partitions of more to their topics in resp.
func mergeFetchResponses(resp, more *kmsg.FetchResponse) {
	indexByTopic := make(map[fetchTopicKey]int, len(resp.Topics))
	for i := range resp.Topics {
		indexByTopic[fetchTopicKey{resp.Topics[i].Topic, resp.Topics[i].TopicID}] = i
	}
	for _, t := range more.Topics {
		if i, ok := indexByTopic[fetchTopicKey{t.Topic, t.TopicID}]; ok {
			resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, t.Partitions...)
		} else {
			resp.Topics = append(resp.Topics, t)
		}
	}
	if len(resp.Brokers) == 0 {
		resp.Brokers = more.Brokers
	}
}

// clampLastStableOffsets raises each last stable offset to at least the log start offset. See [planListOffsets].
func clampLastStableOffsets(resp *kmsg.FetchResponse) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.LastStableOffset = max(p.LastStableOffset, p.LogStartOffset)
		}
	}
}
