package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// txnOffsetCommit commits a group's offsets as part of a transaction.
//
// Versions: 0-6.
// Needs: WRITE on TRANSACTIONAL_ID, READ on GROUP, then READ on each TOPIC.
// Differs from Kafka: nothing known.
func txnOffsetCommit() forwardHooks[*kmsg.TxnOffsetCommitRequest, *kmsg.TxnOffsetCommitResponse] {
	return forwardHooks[*kmsg.TxnOffsetCommitRequest, *kmsg.TxnOffsetCommitResponse]{
		permissions: []permission{
			{acl.Write, acl.TransactionalID, "TransactionalID"},
			{acl.Read, acl.Group, "Group"},
			{acl.Read, acl.Topic, "Topics"},
		},
		topicFields: []string{"Topics.Topic", "Topics.TopicID"},
	}
}
