package engine

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// journaled keeps the journal of transactions, so that a kill leaves each committed or aborted as a whole. It records a commit
// before kfake sees it, and returns the function to call instead of done, which records the response. After an error that is done.
func (e *Engine) journaled(req kmsg.Request, done func(kmsg.Response, error)) (func(kmsg.Response, error), error) {
	if e.journal == nil {
		return done, nil
	}
	var record func(kmsg.Response) error
	switch req := req.(type) {
	case *kmsg.EndTxnRequest:
		by := datadir.Producer{TransactionalID: req.TransactionalID, ID: req.ProducerID, Epoch: req.ProducerEpoch}
		if req.Commit {
			if err := e.journal.BeginCommit(by); err != nil {
				return done, errors.Join(notJournaled(req), e.journal.Finish(by, false))
			}
		}
		record = func(resp kmsg.Response) error {
			r, _ := resp.(*kmsg.EndTxnResponse)
			return e.journal.Finish(by, r != nil && r.ErrorCode == 0)
		}
	case *kmsg.TxnOffsetCommitRequest:
		record = func(resp kmsg.Response) error {
			offsets := e.acceptedOffsets(req, resp)
			if len(offsets) == 0 {
				return nil
			}
			return e.journal.AddOffsets(datadir.Producer{TransactionalID: req.TransactionalID, ID: req.ProducerID, Epoch: req.ProducerEpoch}, offsets)
		}
	default:
		return done, nil
	}
	return func(resp kmsg.Response, err error) {
		if record(resp) != nil {
			resp, err = nil, notJournaled(req)
		}
		done(resp, err)
	}, nil
}

func notJournaled(req kmsg.Request) error {
	return refuse(req, kerr.KafkaStorageError, "the transaction journal could not be written")
}

// acceptedOffsets returns the offsets of a request that its response, which may be nil, has no error for. The response has
// another order than the request. Offsets of a topic that was deleted meanwhile are left out.
func (e *Engine) acceptedOffsets(req *kmsg.TxnOffsetCommitRequest, resp kmsg.Response) []datadir.Offset {
	const idsFrom = 6
	r, _ := resp.(*kmsg.TxnOffsetCommitResponse)
	if r == nil {
		return nil
	}
	nameOf := func(topic string, id [16]byte) string {
		if req.Version >= idsFrom {
			topic, _ = e.topics.name(id)
		}
		return topic
	}
	accepted := map[epochOf]bool{}
	for _, t := range r.Topics {
		name := nameOf(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			accepted[epochOf{name, p.Partition}] = p.ErrorCode == 0 && name != ""
		}
	}
	var out []datadir.Offset
	for _, t := range req.Topics {
		name := nameOf(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			if accepted[epochOf{name, p.Partition}] {
				out = append(out, datadir.Offset{
					Group: req.Group, Topic: name, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
				})
			}
		}
	}
	return out
}
