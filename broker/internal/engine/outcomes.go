package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// maxOutcomes bounds the transactional IDs whose last outcome is remembered.
const maxOutcomes = 1 << 16

type transactionState = kmsg.DescribeTransactionsResponseTransactionState

// outcomes remembers how EndTxn ended the last transaction of each transactional ID. kfake calls every ID without an open transaction
// Empty. It is kept in memory only. The zero value is empty; safe for concurrent use.
type outcomes struct {
	mu   sync.Mutex
	last map[string]outcome
}

// outcome holds while the producer has this ID and epoch: InitProducerId and a timeout both raise the epoch.
type outcome struct {
	producer int64
	epoch    int16
	state    string
	start    int64 // in Unix milliseconds
}

// ended notes the outcome of a successful EndTxn. before describes the transaction just before the request.
func (o *outcomes) ended(req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse, before *transactionState) {
	const raisesEpochFrom = 5
	now := outcome{req.ProducerID, req.ProducerEpoch, "CompleteAbort", before.StartTimestamp}
	if req.Version >= raisesEpochFrom {
		now.producer, now.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	if req.Commit {
		now.state = "CompleteCommit"
	}
	if before.State != "Ongoing" {
		if now.epoch == before.ProducerEpoch { // a retry
			return
		}
		now.start = time.Now().UnixMilli() // the abort of an empty transaction
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last == nil {
		o.last = map[string]outcome{}
	}
	o.last[req.TransactionalID] = now
	for other := range o.last {
		if len(o.last) <= maxOutcomes {
			break
		}
		delete(o.last, other)
	}
}

// complete replaces Empty by the outcome of the last transaction, if that is known.
func (o *outcomes) complete(states []transactionState) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range states {
		s := &states[i]
		if last, ok := o.last[s.TransactionalID]; ok && s.State == "Empty" && last.producer == s.ProducerID && last.epoch == s.ProducerEpoch {
			s.State, s.StartTimestamp = last.state, last.start
		}
	}
}

func admitDescribeTransactions(e *Engine, req *kmsg.DescribeTransactionsRequest) (passage, error) {
	out := *req
	out.TransactionalIDs = link.Distinct(req.TransactionalIDs, link.Identity)
	return passage{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeTransactionsResponse)
		e.outcomes.complete(r.TransactionStates)
		return r, nil
	}}, nil
}

// admitListTransactions lists transactional IDs in every state, describes them, and filters by their corrected state and age.
func admitListTransactions(e *Engine, req *kmsg.ListTransactionsRequest) (passage, error) {
	out := *req
	out.StateFilters, out.DurationFilterMillis = nil, -1
	return passage{req: &out, then: func(resp kmsg.Response) (passage, error) {
		list, _ := resp.(*kmsg.ListTransactionsResponse)
		describe := kmsg.NewPtrDescribeTransactionsRequest()
		for _, s := range list.TransactionStates {
			describe.TransactionalIDs = append(describe.TransactionalIDs, s.TransactionalID)
		}
		return passage{req: describe, correct: func(resp kmsg.Response) (kmsg.Response, error) {
			described, _ := resp.(*kmsg.DescribeTransactionsResponse)
			e.outcomes.complete(described.TransactionStates)
			list.TransactionStates = listed(req, described.TransactionStates)
			return list, nil
		}}, nil
	}}, nil
}

// listed applies a request's state and duration filters. IDs of another coordinator have an error and are left out.
func listed(req *kmsg.ListTransactionsRequest, states []transactionState) (out []kmsg.ListTransactionsResponseTransactionState) {
	now := time.Now().UnixMilli()
	for i := range states {
		s := &states[i]
		tooYoung := req.Version >= 1 && req.DurationFilterMillis >= 0 && now-s.StartTimestamp < req.DurationFilterMillis
		if s.ErrorCode != 0 || tooYoung || len(req.StateFilters) > 0 && !slices.Contains(req.StateFilters, s.State) {
			continue
		}
		out = append(out, kmsg.ListTransactionsResponseTransactionState{TransactionalID: s.TransactionalID, ProducerID: s.ProducerID, TransactionState: s.State})
	}
	return out
}
