package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// endTxn commits or aborts a transaction.
//
// Versions: 0-5.
// Needs: WRITE on TRANSACTIONAL_ID.
// Differs from Kafka: nothing known.
func endTxn() forwardHooks[*kmsg.EndTxnRequest, *kmsg.EndTxnResponse] {
	return forwardHooks[*kmsg.EndTxnRequest, *kmsg.EndTxnResponse]{
		permissions: []permission{{acl.Write, acl.TransactionalID, "TransactionalID"}},
	}
}
