package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// produce appends record batches to partitions.
//
// Versions: 3-13.
// Needs: WRITE on each TOPIC; WRITE on TRANSACTIONAL_ID for transactional batches.
// Quota: producer_byte_rate, on the size of the request.
// Differs from Kafka: record batches are validated more strictly, because the engine trusts them.
func produce() forwardHooks[*kmsg.ProduceRequest, *kmsg.ProduceResponse] {
	return forwardHooks[*kmsg.ProduceRequest, *kmsg.ProduceResponse]{
		topicFields: []string{"Topics.Topic", "Topics.TopicID"},
		authorize: func(c *call, req *kmsg.ProduceRequest) bool {
			c.noResponse = req.Acks == 0
			if hasTransactionalBatch(req) &&
				(req.TransactionID == nil || !c.isAuthorized(acl.Write, acl.TransactionalID, *req.TransactionID)) {
				c.partialErrors = append(c.partialErrors,
					errorResponse(req, kerr.TransactionalIDAuthorizationFailed.Code, ""))
				c.respond(emptyResponse(req))
				return false
			}
			c.recordProduce()
			return c.authorize(req, permission{acl.Write, acl.Topic, "Topics"})
		},
		send: (*call).sendProduce,
		after: func(c *call, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
			const firstVersionWithLeaderHints = 10
			hints := c.newLeaderHints(req.Version >= firstVersionWithLeaderHints)
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					p := &resp.Topics[i].Partitions[j]
					hints.addOrClear(&p.CurrentLeader.LeaderID, &p.CurrentLeader.LeaderEpoch)
					if p.ErrorCode == kerr.UnknownTopicOrPartition.Code || p.ErrorCode == kerr.UnknownTopicID.Code {
						// Drop the engine's message, because these error codes are sent without one.
						p.ErrorMessage = nil
					}
				}
			}
			resp.Brokers = hintedEndpoints[kmsg.ProduceResponseBroker](hints)
			c.noResponse = req.Acks == 0
		},
	}
}

// hasTransactionalBatch reports whether the first batch of any partition in req has the transactional attribute.
func hasTransactionalBatch(req *kmsg.ProduceRequest) bool {
	// The attributes are a big-endian int16, so the transactional bit is in their second byte.
	const attributesOffset, transactionalBit = 21, 1 << 4
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			records := req.Topics[i].Partitions[j].Records
			if len(records) > attributesOffset+1 && records[attributesOffset+1]&transactionalBit != 0 {
				return true
			}
		}
	}
	return false
}
