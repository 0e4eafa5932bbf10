package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// addOffsetsToTxn adds a group's offsets to a transaction.
//
// Versions: 0-4.
// Needs: WRITE on TRANSACTIONAL_ID, then READ on GROUP.
// Differs from Kafka: nothing known.
func addOffsetsToTxn() forwardHooks[*kmsg.AddOffsetsToTxnRequest, *kmsg.AddOffsetsToTxnResponse] {
	return forwardHooks[*kmsg.AddOffsetsToTxnRequest, *kmsg.AddOffsetsToTxnResponse]{
		permissions: []permission{{acl.Write, acl.TransactionalID, "TransactionalID"}, {acl.Read, acl.Group, "Group"}},
	}
}
