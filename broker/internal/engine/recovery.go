package engine

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// abortOrphans ends the transactions that were open when the broker was killed, with a marker in the log and a new
// epoch that fences their producers. kfake takes them for aborted in memory only: after the next kill it would read
// them as part of whatever their producer commits next.
func (e *Engine) abortOrphans(ctx context.Context, orphans []datadir.Orphan, log *slog.Logger) error {
	if len(orphans) == 0 {
		return nil
	}
	known := kmsg.NewPtrListTransactionsRequest()
	known.Version = 0
	resp, err := e.ask(ctx, known)
	if err != nil {
		return err
	}
	names := map[int64]string{}
	list, _ := resp.(*kmsg.ListTransactionsResponse)
	for _, t := range list.TransactionStates {
		names[t.ProducerID] = t.TransactionalID
	}
	begun := map[int64]*kmsg.EndTxnRequest{}
	for _, o := range orphans {
		name, ok := names[o.PID]
		if !ok {
			log.Warn("an open transaction has no producer any more", slog.String("topic", o.Topic),
				slog.Int("partition", int(o.Part)), slog.Int64("producer_id", o.PID))
			continue
		}
		end := begun[o.PID]
		if end == nil {
			if end, err = e.fence(ctx, name); err != nil {
				return err
			}
			begun[o.PID] = end
		}
		add := kmsg.NewPtrAddPartitionsToTxnRequest()
		add.Version, add.TransactionalID, add.ProducerID, add.ProducerEpoch = 3, name, end.ProducerID, end.ProducerEpoch
		topic := kmsg.NewAddPartitionsToTxnRequestTopic()
		topic.Topic, topic.Partitions = o.Topic, []int32{o.Part}
		add.Topics = append(add.Topics, topic)
		if _, err := askOver(ctx, e.coordinator(name), add); err != nil { // a topic that is gone needs no marker
			return err
		}
	}
	for _, end := range begun {
		if _, err := askOver(ctx, e.coordinator(end.TransactionalID), end); err != nil {
			return err
		}
	}
	return nil
}

// fence gives a transactional id a new epoch and returns the request that aborts what is begun with it.
func (e *Engine) fence(ctx context.Context, name string) (*kmsg.EndTxnRequest, error) {
	const anyTimeout = 60_000
	fresh := kmsg.NewPtrInitProducerIDRequest()
	fresh.Version, fresh.TransactionalID, fresh.TransactionTimeoutMillis = 4, &name, anyTimeout
	resp, err := askOver(ctx, e.coordinator(name), fresh)
	if err != nil {
		return nil, err
	}
	got, _ := resp.(*kmsg.InitProducerIDResponse)
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return nil, fmt.Errorf("fence the producer of %q: %w", name, err)
	}
	end := kmsg.NewPtrEndTxnRequest()
	end.Version, end.TransactionalID, end.ProducerID, end.ProducerEpoch = 3, name, got.ProducerID, got.ProducerEpoch
	return end, nil
}
