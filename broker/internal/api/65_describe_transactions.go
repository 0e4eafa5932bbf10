package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// describeTransactions returns the state of transactions.
//
// Versions: 0.
// Needs: DESCRIBE on each TRANSACTIONAL_ID; topics without DESCRIBE are left out.
// Differs from Kafka: nothing known.
func describeTransactions() forwardHooks[*kmsg.DescribeTransactionsRequest, *kmsg.DescribeTransactionsResponse] {
	return forwardHooks[*kmsg.DescribeTransactionsRequest, *kmsg.DescribeTransactionsResponse]{
		permissions: []permission{{acl.Describe, acl.TransactionalID, "TransactionalIDs"}},
		after: func(c *call, _ *kmsg.DescribeTransactionsRequest, resp *kmsg.DescribeTransactionsResponse) {
			for i := range resp.TransactionStates {
				s := &resp.TransactionStates[i]
				s.Topics = slices.DeleteFunc(s.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
					return !c.isAuthorizedQuietly(acl.Describe, acl.Topic, t.Topic)
				})
			}
		},
	}
}
