package engine

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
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
			if err := e.journal.BeginCommit(producer); err != nil {
				const ended = false // the transaction stays open, and only the decision to commit is dropped
				return done, errors.Join(journalError(req), e.journal.Finish(producer, ended))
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
		if record(resp) != nil {
			resp, err = nil, journalError(req)
		}
		done(resp, err)
	}, nil
}

// journalError returns the KAFKA_STORAGE_ERROR with which req fails if the transaction journal cannot be written.
func journalError(req kmsg.Request) error {
	return refuse(req, kerr.KafkaStorageError, "the transaction journal could not be written")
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
