package engine

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// journalTransaction records EndTxn and TxnOffsetCommit requests in the transaction journal, so that after a kill each
// transaction is committed or aborted as a whole. A commit is recorded now, before kfake sees it. The returned callback
// replaces done: it records the response and then calls done. If req needs no journaling, or after an error, done is
// returned unchanged.
func (e *Engine) journalTransaction(
	req kmsg.Request, done func(kmsg.Response, error),
) (func(kmsg.Response, error), error) {
	if e.journal == nil {
		return done, nil
	}
	var record func(kmsg.Response) error
	switch req := req.(type) {
	case *kmsg.EndTxnRequest:
		producer := datadir.Producer{TransactionalID: req.TransactionalID, ID: req.ProducerID, Epoch: req.ProducerEpoch}
		if req.Commit {
			if err := e.stopIfWriteFailed(e.journal.BeginCommit(producer)); err != nil {
				return done, err
			}
		}
		record = func(resp kmsg.Response) error {
			r, _ := resp.(*kmsg.EndTxnResponse)
			ended := r != nil && r.ErrorCode == 0
			return e.journal.Finish(producer, ended)
		}
	case *kmsg.TxnOffsetCommitRequest:
		record = func(resp kmsg.Response) error {
			offsets := e.acceptedOffsets(req, resp)
			if len(offsets) == 0 {
				return nil
			}
			return e.journal.AddOffsets(datadir.Producer{
				TransactionalID: req.TransactionalID, ID: req.ProducerID, Epoch: req.ProducerEpoch,
			}, offsets)
		}
	default:
		return done, nil
	}
	return func(resp kmsg.Response, err error) {
		// After a failed write the journal must stay as it is: the next start completes a commit from it.
		if e.writeFailure() != nil || e.stopIfWriteFailed(record(resp)) != nil {
			resp, err = nil, link.ErrClosed
		}
		done(resp, err)
	}, nil
}

// acceptedOffsets returns the offsets of req that resp reports as accepted. resp may be nil, and its order may differ
// from the request's. Offsets whose topic ID is no longer known are omitted.
func (e *Engine) acceptedOffsets(req *kmsg.TxnOffsetCommitRequest, resp kmsg.Response) []datadir.Offset {
	const firstVersionWithIDs = 6
	r, _ := resp.(*kmsg.TxnOffsetCommitResponse)
	if r == nil {
		return nil
	}
	topicName := func(topic string, id [16]byte) string {
		if req.Version >= firstVersionWithIDs {
			topic, _ = e.topics.name(id)
		}
		return topic
	}
	accepted := map[topicPartition]bool{}
	for _, t := range r.Topics {
		name := topicName(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			accepted[topicPartition{name, p.Partition}] = p.ErrorCode == 0 && name != ""
		}
	}
	var offsets []datadir.Offset
	for _, t := range req.Topics {
		name := topicName(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			if accepted[topicPartition{name, p.Partition}] {
				offsets = append(offsets, datadir.Offset{
					Group: req.Group, Topic: name, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch,
					Metadata: p.Metadata,
				})
			}
		}
	}
	return offsets
}
