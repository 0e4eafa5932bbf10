package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// addPartitionsToTxn adds partitions to a transaction.
//
// Versions: 0-3.
// Needs: WRITE on TRANSACTIONAL_ID, then WRITE on each TOPIC.
// Differs from Kafka: versions 4 and 5, which only brokers send, are not served.
func addPartitionsToTxn() through[*kmsg.AddPartitionsToTxnRequest, *kmsg.AddPartitionsToTxnResponse] {
	return through[*kmsg.AddPartitionsToTxnRequest, *kmsg.AddPartitionsToTxnResponse]{
		topics: []string{"Topics.Topic", "Transactions.Topics.Topic"},
		permit: func(q *call, req *kmsg.AddPartitionsToTxnRequest) bool {
			if !q.permit(req, right{acl.Write, acl.TransactionalID, "TransactionalID"}, right{acl.Write, acl.Topic, "Topics"}) {
				return false
			}
			if len(q.refused) == 0 {
				return true
			}
			q.answer(errorResponse(req, kerr.OperationNotAttempted.Code, "")) // all or none
			return false
		},
	}
}
