package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// txnOwner is the transactional ID of a request, and the producer ID that claims to own it.
type txnOwner struct {
	transactionalID string
	producerID      int64
}

// planIfOwner returns a plan that first checks that the producer ID owns the transactional ID, and only then runs the
// plan in the next parameter. If the check fails, the client gets the response that errorResponse builds. kfake checks
// only the producer ID, so anyone who knew a producer's ID could end its transaction under any transactional ID, and a
// producer without a transaction would get a successful commit.
func planIfOwner(next requestPlan, owner txnOwner, errorResponse func(code int16) kmsg.Response) (requestPlan, error) {
	return planWithTxnState(func(*transactionState) requestPlan { return next }, owner, errorResponse)
}

// planWithTxnState is like [planIfOwner], but calls the next function with the transaction's current state to build the
// following step.
func planWithTxnState(
	next func(*transactionState) requestPlan, owner txnOwner, errorResponse func(code int16) kmsg.Response,
) (requestPlan, error) {
	if owner.transactionalID == "" {
		return requestPlan{response: errorResponse(kerr.InvalidRequest.Code)}, nil
	}
	describe := kmsg.NewPtrDescribeTransactionsRequest()
	describe.TransactionalIDs = []string{owner.transactionalID}
	return requestPlan{req: describe, transactionalID: owner.transactionalID, next: func(resp kmsg.Response) (requestPlan, error) {
		states, _ := resp.(*kmsg.DescribeTransactionsResponse)
		if len(states.TransactionStates) != 1 || states.TransactionStates[0].ErrorCode != 0 ||
			states.TransactionStates[0].ProducerID != owner.producerID {
			return requestPlan{response: errorResponse(kerr.InvalidProducerIDMapping.Code)}, nil
		}
		return next(&states.TransactionStates[0]), nil
	}}, nil
}

// planEndTxn checks that the producer owns the transactional ID, and records the outcome of a successful request in
// e.outcomes.
func planEndTxn(e *Engine, req *kmsg.EndTxnRequest) (requestPlan, error) {
	planEnd := func(stateBefore *transactionState) requestPlan {
		return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
			if r, _ := resp.(*kmsg.EndTxnResponse); r.ErrorCode == 0 {
				e.outcomes.record(req, r, stateBefore)
			}
			return resp, nil
		}}
	}
	return planWithTxnState(planEnd, txnOwner{req.TransactionalID, req.ProducerID}, func(code int16) kmsg.Response {
		resp, _ := req.ResponseKind().(*kmsg.EndTxnResponse)
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = code, -1, -1
		return resp
	})
}

// planAddOffsetsToTxn checks that the producer owns the transactional ID.
func planAddOffsetsToTxn(_ *Engine, req *kmsg.AddOffsetsToTxnRequest) (requestPlan, error) {
	return planIfOwner(requestPlan{req: req}, txnOwner{req.TransactionalID, req.ProducerID}, func(code int16) kmsg.Response {
		resp, _ := req.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
		resp.ErrorCode = code
		return resp
	})
}

// planAddPartitionsToTxn checks that the producer owns the transactional ID.
func planAddPartitionsToTxn(_ *Engine, req *kmsg.AddPartitionsToTxnRequest) (requestPlan, error) {
	return planIfOwner(requestPlan{req: req}, txnOwner{req.TransactionalID, req.ProducerID}, func(code int16) kmsg.Response {
		resp, _ := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
		for _, t := range req.Topics {
			topic := kmsg.NewAddPartitionsToTxnResponseTopic()
			topic.Topic = t.Topic
			for _, p := range t.Partitions {
				partition := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
				partition.Partition, partition.ErrorCode = p, code
				topic.Partitions = append(topic.Partitions, partition)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	})
}

// planTxnOffsetCommit checks the length of each offset's metadata, and that the producer owns the transactional ID. It
// makes sure that the group exists before it forwards the request.
func planTxnOffsetCommit(_ *Engine, req *kmsg.TxnOffsetCommitRequest) (requestPlan, error) {
	errorResponse := func(code int16) kmsg.Response {
		resp, _ := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
		for _, t := range req.Topics {
			topic := kmsg.NewTxnOffsetCommitResponseTopic()
			topic.Topic, topic.TopicID = t.Topic, t.TopicID
			for _, p := range t.Partitions {
				partition := kmsg.NewTxnOffsetCommitResponseTopicPartition()
				partition.Partition, partition.ErrorCode = p.Partition, code
				topic.Partitions = append(topic.Partitions, partition)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if isMetadataTooLong(p.Metadata) {
				return requestPlan{response: errorResponse(kerr.OffsetMetadataTooLarge.Code)}, nil
			}
		}
	}
	// kfake reports offsets as pending only if their group exists. An empty OffsetCommit creates the group, and does
	// not affect an existing one.
	createGroup := kmsg.NewPtrOffsetCommitRequest()
	createGroup.Version, createGroup.Group = 8, req.Group
	createGroup.Generation = -1 // the commit does not come from a member
	createThenCommit := requestPlan{req: createGroup, next: func(kmsg.Response) (requestPlan, error) {
		return requestPlan{req: req}, nil
	}}
	return planIfOwner(createThenCommit, txnOwner{req.TransactionalID, req.ProducerID}, errorResponse)
}
