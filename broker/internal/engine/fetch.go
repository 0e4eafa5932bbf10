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
	// maxWait bounds a long poll. The data plane goes on remembering one whose client vanished.
	maxWait = 60_000
	// readCommitted is the isolation level of that name.
	readCommitted = 1
)

// admitFetch ends fetch sessions: an incremental fetch names no topic, so that what its client may read would not be
// asked again. Clients that are answered session id 0 send full fetches.
func admitFetch(e *Engine, req *kmsg.FetchRequest) (passage, error) {
	n := len(req.Topics)
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	if n > maxElements {
		return passage{}, refuse(req, kerr.InvalidRequest, "too many elements")
	}
	if req.Version >= 7 && req.SessionEpoch > 0 {
		resp, _ := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
		return passage{answer: resp}, nil
	}
	out := *req
	out.ReplicaID = -1
	out.ReplicaState = kmsg.NewFetchRequestReplicaState()
	out.SessionID, out.SessionEpoch, out.ForgottenTopics = 0, -1, nil
	out.MaxWaitMillis = min(max(out.MaxWaitMillis, 0), maxWait)
	out.MaxBytes = min(max(out.MaxBytes, 0), link.MaxFetchBytes)
	if req.Version < 3 {
		out.MaxBytes = link.MaxFetchBytes
	}
	if e.remote == nil {
		const withLogStart = 5 // which clampStable needs
		out.Version = max(req.Version, withLogStart)
		return passage{req: &out, then: func(resp kmsg.Response) (passage, error) {
			r, _ := resp.(*kmsg.FetchResponse)
			r.Version = req.Version
			return completeFetch(&out, r), nil
		}}, nil
	}
	return passage{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.FetchResponse)
		r.SessionID = 0
		return r, nil
	}}, nil
}

// When a response reaches MaxBytes, kfake stops in the middle of a partition: it omits all later partitions, for which clients
// discard the response, and that partition's aborted transactions, so that clients deliver aborted records. A second Fetch
// gets what is missing. It has no MaxBytes, and partition limits that let it read no more than the first did, or one batch.

// completeFetch returns the passage that completes kfake's response to req.
func completeFetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) passage {
	answered := 0 // the first partitions of req: kfake works in that order
	for i := range resp.Topics {
		answered += len(resp.Topics[i].Partitions)
	}
	again := 0 // how many bytes of the last of them are read again
	if req.IsolationLevel == readCommitted && answered > 0 {
		if again = takeBack(resp, &withoutFirst(req, answered-1).Topics[0]); again > 0 {
			answered--
		}
	}
	rest := withoutFirst(req, answered)
	if len(rest.Topics) == 0 || resp.ErrorCode != 0 {
		clampStable(resp)
		return passage{answer: resp}
	}
	rest.MaxWaitMillis, rest.MinBytes, rest.MaxBytes = 0, 0, math.MaxInt32
	for i := range rest.Topics {
		t := &rest.Topics[i]
		t.Partitions = slices.Clone(t.Partitions)
		for j := range t.Partitions {
			t.Partitions[j].PartitionMaxBytes = 0
		}
	}
	rest.Topics[0].Partitions[0].PartitionMaxBytes = int32(again)
	return fetchRest(rest, resp, again > 0)
}

// takeBack removes the last partition of a topic from resp if it must be read again, and returns the size of its records.
func takeBack(resp *kmsg.FetchResponse, asked *kmsg.FetchRequestTopic) int {
	i := slices.IndexFunc(resp.Topics, func(t kmsg.FetchResponseTopic) bool {
		if resp.Version >= link.FirstFetchByID {
			return t.TopicID == asked.TopicID
		}
		return t.Topic == asked.Topic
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

// mayLackAborted reports whether kfake may have stopped in a partition before it listed aborted transactions that matter.
func mayLackAborted(p *kmsg.FetchResponseTopicPartition) bool {
	transactional, end := false, int64(0)
	for b := range batch.All(p.RecordBatches) {
		transactional, end = transactional || batch.Attributes(b)&batch.AttrTransactional != 0, batch.End(b)
	}
	return transactional && len(p.AbortedTransactions) == 0 && end < p.LastStableOffset
}

// fetchRest adds the partitions of rest to resp. Only the first may keep its records.
func fetchRest(rest *kmsg.FetchRequest, resp *kmsg.FetchResponse, keepFirst bool) passage {
	return passage{req: rest, then: func(got kmsg.Response) (passage, error) {
		r, _ := got.(*kmsg.FetchResponse)
		answered := 0
		for _, t := range r.Topics {
			for i := range t.Partitions {
				answered++
				if answered > 1 || !keepFirst {
					t.Partitions[i].RecordBatches, t.Partitions[i].AbortedTransactions = []byte{}, nil
				}
			}
		}
		mergeFetched(resp, r)
		// kfake counts the batches that it leaves out too, so thousands of partitions can exceed even this MaxBytes.
		if next := withoutFirst(rest, answered); answered > 0 && len(next.Topics) > 0 {
			return fetchRest(next, resp, false), nil
		}
		clampStable(resp)
		return passage{answer: resp}, nil
	}}
}

// withoutFirst returns req without its first n partitions.
func withoutFirst(req *kmsg.FetchRequest, n int) *kmsg.FetchRequest {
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

// fetchedKey names a topic in a Fetch. Each version has one of the two fields.
type fetchedKey struct {
	name string
	id   [16]byte
}

// mergeFetched appends the partitions of more to their topics in resp.
func mergeFetched(resp, more *kmsg.FetchResponse) {
	at := make(map[fetchedKey]int, len(resp.Topics))
	for i := range resp.Topics {
		at[fetchedKey{resp.Topics[i].Topic, resp.Topics[i].TopicID}] = i
	}
	for _, t := range more.Topics {
		if i, ok := at[fetchedKey{t.Topic, t.TopicID}]; ok {
			resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, t.Partitions...)
		} else {
			resp.Topics = append(resp.Topics, t)
		}
	}
	if len(resp.Brokers) == 0 {
		resp.Brokers = more.Brokers
	}
}

// clampStable corrects last stable offsets as [admitListOffsets] does.
func clampStable(resp *kmsg.FetchResponse) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.LastStableOffset = max(p.LastStableOffset, p.LogStartOffset)
		}
	}
}
