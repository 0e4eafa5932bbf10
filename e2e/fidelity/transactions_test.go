package fidelity

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// initProducer repeats InitProducerId until it succeeds, and returns the producer ID and epoch. transactionalID is nil
// for a producer without transactions.
func (p *brokerProcess) initProducer(t *testing.T, transactionalID *string) (producer int64, epoch int16) {
	t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = 4
	req.TransactionalID = transactionalID
	req.TransactionTimeoutMillis = 600_000
	kit.Eventually(t, "the transaction coordinator is ready", func() bool {
		// Looking up a transaction coordinator (type 1) makes Kafka create its internal topic.
		p.requestAsRoot(t, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: "any"})
		resp := p.requestAsRoot(t, req).(*kmsg.InitProducerIDResponse)
		producer, epoch = resp.ProducerID, resp.ProducerEpoch
		return resp.ErrorCode == 0
	})
	return producer, epoch
}

// transactionView waits until a transaction's markers are written. It returns how the transactional ID is described,
// and which ListTransactions filters match it.
func (p *brokerProcess) transactionView(t *testing.T, id string) any {
	t.Helper()
	var state kmsg.DescribeTransactionsResponseTransactionState
	kit.Eventually(t, "the markers are written", func() bool {
		state = p.requestAsRoot(t, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
		return !strings.HasPrefix(state.State, "Prepare")
	})
	isListed := func(minDurationMillis int64, states ...string) bool {
		rows := p.requestAsRoot(t, &kmsg.ListTransactionsRequest{Version: 1, StateFilters: states, DurationFilterMillis: minDurationMillis}).(*kmsg.ListTransactionsResponse).TransactionStates
		return slices.ContainsFunc(rows, func(r kmsg.ListTransactionsResponseTransactionState) bool {
			return r.TransactionalID == id && r.TransactionState == state.State
		})
	}
	return map[string]any{
		"described": p.view(state, "ProducerID", "StartTimestamp"), "has a start": state.StartTimestamp > 0,
		"all": isListed(-1), "empty": isListed(-1, "Empty"), "complete": isListed(-1, "CompleteCommit", "CompleteAbort"), "an hour old": isListed(3_600_000),
	}
}

func TestTransactionsAreDescribedLikeKafka(t *testing.T) {
	const topic = "transactions.t"
	b := sharedPair(t)
	b.prepare(t, func(p *brokerProcess) { p.createTopics(t, 2, topic) })
	b.compare(t, "transactions/outcome", func(t *testing.T, p *brokerProcess) any {
		id := "transactions.id"
		producer, epoch := p.initProducer(t, &id)
		observed := []any{p.transactionView(t, id)}
		for _, step := range []struct{ write, commit bool }{{true, true}, {false, false}, {true, false}} {
			if step.write {
				kit.Eventually(t, "the record is written", func() bool {
					return p.requestAsRoot(t, produceRequest(topic, 0, &id, producer, epoch)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
				})
				observed = append(observed, p.transactionView(t, id))
			}
			end := &kmsg.EndTxnRequest{Version: 5, TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Commit: step.commit}
			epoch = p.requestAsRoot(t, end).(*kmsg.EndTxnResponse).ProducerEpoch
			observed = append(observed, p.transactionView(t, id))
		}
		p.initProducer(t, &id)
		return append(observed, p.transactionView(t, id))
	})
	b.compare(t, "transactions/producers", func(t *testing.T, p *brokerProcess) any {
		producer, epoch := p.initProducer(t, nil)
		p.requestAsRoot(t, produceRequest(topic, 1, nil, producer, epoch))
		req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{1}}}}
		return map[string]int{"idempotent producers": len(p.requestAsRoot(t, req).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ActiveProducers)}
	})
}
