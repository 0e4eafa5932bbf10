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

// txnOutcomes remembers how EndTxn ended the last transaction of each transactional ID, because kfake reports every ID
// without an open transaction as Empty. It is kept only in memory. The zero value is empty, and it is safe for
// concurrent use.
type txnOutcomes struct {
	mu   sync.Mutex
	last map[string]txnOutcome
}

// txnOutcome is the final state of a transaction. It is valid while the producer has this ID and epoch. InitProducerId
// and a transaction timeout both raise the epoch.
type txnOutcome struct {
	producerID int64
	epoch      int16
	state      string
	start      int64 // in Unix milliseconds
}

// record stores the outcome of a successful EndTxn. before describes the transaction just before the request.
func (o *txnOutcomes) record(req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse, before *transactionState) {
	const raisesEpochFrom = 5
	latest := txnOutcome{req.ProducerID, req.ProducerEpoch, "CompleteAbort", before.StartTimestamp}
	if req.Version >= raisesEpochFrom {
		latest.producerID, latest.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	if req.Commit {
		latest.state = "CompleteCommit"
	}
	if before.State != "Ongoing" {
		if latest.epoch == before.ProducerEpoch { // a retry
			return
		}
		latest.start = time.Now().UnixMilli() // the abort of an empty transaction
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last == nil {
		o.last = map[string]txnOutcome{}
	}
	o.last[req.TransactionalID] = latest
	for other := range o.last {
		if len(o.last) <= maxOutcomes {
			break
		}
		delete(o.last, other)
	}
}

// correctStates replaces the state Empty with the outcome of the last transaction, if that is known.
func (o *txnOutcomes) correctStates(states []transactionState) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range states {
		s := &states[i]
		if last, ok := o.last[s.TransactionalID]; ok && s.State == "Empty" && last.producerID == s.ProducerID &&
			last.epoch == s.ProducerEpoch {
			s.State, s.StartTimestamp = last.state, last.start
		}
	}
}

// planDescribeTransactions removes duplicate IDs from the request, and corrects the states of ended transactions.
func planDescribeTransactions(e *Engine, req *kmsg.DescribeTransactionsRequest) (requestPlan, error) {
	out := *req
	out.TransactionalIDs = link.Distinct(req.TransactionalIDs, link.Identity)
	return requestPlan{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeTransactionsResponse)
		e.outcomes.correctStates(r.TransactionStates)
		return r, nil
	}}, nil
}

// planListTransactions lists transactional IDs in every state, describes them, and filters by their corrected state and
// age.
func planListTransactions(e *Engine, req *kmsg.ListTransactionsRequest) (requestPlan, error) {
	out := *req
	out.StateFilters, out.DurationFilterMillis = nil, -1
	return requestPlan{req: &out, next: func(resp kmsg.Response) (requestPlan, error) {
		list, _ := resp.(*kmsg.ListTransactionsResponse)
		describe := kmsg.NewPtrDescribeTransactionsRequest()
		for _, s := range list.TransactionStates {
			describe.TransactionalIDs = append(describe.TransactionalIDs, s.TransactionalID)
		}
		return requestPlan{req: describe, correct: func(resp kmsg.Response) (kmsg.Response, error) {
			described, _ := resp.(*kmsg.DescribeTransactionsResponse)
			e.outcomes.correctStates(described.TransactionStates)
			list.TransactionStates = filterTransactions(req, described.TransactionStates)
			return list, nil
		}}, nil
	}}, nil
}

// filterTransactions applies a request's state and duration filters. It omits states with an error, which belong to
// another coordinator.
func filterTransactions(
	req *kmsg.ListTransactionsRequest, states []transactionState,
) (out []kmsg.ListTransactionsResponseTransactionState) {
	now := time.Now().UnixMilli()
	for i := range states {
		s := &states[i]
		tooYoung := req.Version >= 1 && req.DurationFilterMillis >= 0 && now-s.StartTimestamp < req.DurationFilterMillis
		if s.ErrorCode != 0 || tooYoung || len(req.StateFilters) > 0 && !slices.Contains(req.StateFilters, s.State) {
			continue
		}
		out = append(out, kmsg.ListTransactionsResponseTransactionState{
			TransactionalID: s.TransactionalID, ProducerID: s.ProducerID, TransactionState: s.State,
		})
	}
	return out
}
