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

// txnOutcome is the final state of a transaction. It is valid only as long as the producer keeps this ID and epoch. An
// InitProducerId request or a transaction timeout raises the epoch, and so invalidates the outcome.
type txnOutcome struct {
	producerID  int64
	epoch       int16
	state       string
	startMillis int64 // when the transaction started, in Unix milliseconds
}

// record stores the outcome of a successful EndTxn, unless the request was a retry. stateBefore describes the
// transaction just before the request. Above maxOutcomes, it evicts arbitrary outcomes.
func (o *txnOutcomes) record(req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse, stateBefore *transactionState) {
	const firstVersionThatRaisesEpoch = 5
	outcome := txnOutcome{req.ProducerID, req.ProducerEpoch, "CompleteAbort", stateBefore.StartTimestamp}
	if req.Version >= firstVersionThatRaisesEpoch {
		outcome.producerID, outcome.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	if req.Commit {
		outcome.state = "CompleteCommit"
	}
	if stateBefore.State != "Ongoing" {
		// no transaction was open and the epoch is unchanged, so this was a retry of an earlier EndTxn
		if outcome.epoch == stateBefore.ProducerEpoch {
			return
		}
		// the request aborted an empty transaction, which has no start time
		outcome.startMillis = time.Now().UnixMilli()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last == nil {
		o.last = map[string]txnOutcome{}
	}
	o.last[req.TransactionalID] = outcome
	for evicted := range o.last {
		if len(o.last) <= maxOutcomes {
			break
		}
		delete(o.last, evicted)
	}
}

// correctStates replaces the state Empty with the outcome of the last transaction, if that is known.
func (o *txnOutcomes) correctStates(states []transactionState) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range states {
		s := &states[i]
		last, known := o.last[s.TransactionalID]
		sameProducer := last.producerID == s.ProducerID && last.epoch == s.ProducerEpoch
		if known && sameProducer && s.State == "Empty" {
			s.State, s.StartTimestamp = last.state, last.startMillis
		}
	}
}

// planDescribeTransactions removes duplicate IDs from the request, and corrects the states of ended transactions.
func planDescribeTransactions(e *Engine, req *kmsg.DescribeTransactionsRequest) (requestPlan, error) {
	out := *req
	out.TransactionalIDs = link.Distinct(req.TransactionalIDs, link.Identity)
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeTransactionsResponse)
		e.outcomes.correctStates(r.TransactionStates)
		return r, nil
	}}, nil
}

// planListTransactions applies the request's state and duration filters itself, because kfake does not know the states
// of ended transactions. It lists the transactional IDs without those filters, describes them, corrects their states
// with [txnOutcomes], and then filters them.
func planListTransactions(e *Engine, req *kmsg.ListTransactionsRequest) (requestPlan, error) {
	out := *req
	out.StateFilters, out.DurationFilterMillis = nil, -1
	return requestPlan{req: &out, next: func(resp kmsg.Response) (requestPlan, error) {
		list, _ := resp.(*kmsg.ListTransactionsResponse)
		describe := kmsg.NewPtrDescribeTransactionsRequest()
		for _, s := range list.TransactionStates {
			describe.TransactionalIDs = append(describe.TransactionalIDs, s.TransactionalID)
		}
		return requestPlan{req: describe, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
			described, _ := resp.(*kmsg.DescribeTransactionsResponse)
			e.outcomes.correctStates(described.TransactionStates)
			list.TransactionStates = filterTransactions(req, described.TransactionStates)
			return list, nil
		}}, nil
	}}, nil
}

// filterTransactions applies a request's state and duration filters. It omits results with an error, such as those of
// transactional IDs that belong to another coordinator.
func filterTransactions(
	req *kmsg.ListTransactionsRequest, states []transactionState,
) (out []kmsg.ListTransactionsResponseTransactionState) {
	now := time.Now().UnixMilli()
	for i := range states {
		s := &states[i]
		tooYoung := req.Version >= 1 && req.DurationFilterMillis >= 0 && now-s.StartTimestamp < req.DurationFilterMillis
		wrongState := len(req.StateFilters) > 0 && !slices.Contains(req.StateFilters, s.State)
		if s.ErrorCode != 0 || tooYoung || wrongState {
			continue
		}
		out = append(out, kmsg.ListTransactionsResponseTransactionState{
			TransactionalID: s.TransactionalID, ProducerID: s.ProducerID, TransactionState: s.State,
		})
	}
	return out
}
