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
func addPartitionsToTxn() forwardHooks[*kmsg.AddPartitionsToTxnRequest, *kmsg.AddPartitionsToTxnResponse] {
	return forwardHooks[*kmsg.AddPartitionsToTxnRequest, *kmsg.AddPartitionsToTxnResponse]{
		topicFields: []string{"Topics.Topic", "Transactions.Topics.Topic"},
		authorize: func(c *call, req *kmsg.AddPartitionsToTxnRequest) bool {
			writeTransaction := permission{acl.Write, acl.TransactionalID, "TransactionalID"}
			writeTopics := permission{acl.Write, acl.Topic, "Topics"}
			if !c.authorize(req, writeTransaction, writeTopics) {
				return false
			}
			if len(c.partialErrors) == 0 {
				return true
			}
			// A topic was denied. Partitions are added either all or not at all, so the allowed ones fail too.
			c.respond(errorResponse(req, kerr.OperationNotAttempted.Code, ""))
			return false
		},
	}
}
