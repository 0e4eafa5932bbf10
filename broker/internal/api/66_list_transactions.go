package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// listTransactions lists transactions.
//
// Versions: 0-2.
// Needs: DESCRIBE on each TRANSACTIONAL_ID; those without it are omitted.
// Differs from Kafka: nothing known.
func listTransactions() forwardHooks[*kmsg.ListTransactionsRequest, *kmsg.ListTransactionsResponse] {
	return forwardHooks[*kmsg.ListTransactionsRequest, *kmsg.ListTransactionsResponse]{
		after: func(c *call, req *kmsg.ListTransactionsRequest, resp *kmsg.ListTransactionsResponse) {
			resp.UnknownStateFilters = slices.DeleteFunc(slices.Clone(req.StateFilters), func(s string) bool {
				return slices.Contains(transactionStates(), s)
			})
			isDenied := func(s kmsg.ListTransactionsResponseTransactionState) bool {
				return !c.isAuthorizedQuietly(acl.Describe, acl.TransactionalID, s.TransactionalID)
			}
			resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, isDenied)
		},
	}
}

// transactionStates returns the names of Kafka's transaction states (TransactionState).
func transactionStates() []string {
	return []string{
		"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead",
		"PrepareEpochFence",
	}
}
