package aclneeds

// Kafka's codes of operations.
const (
	read int8 = iota + 3
	write
	create
	remove // DELETE
	alter
	describe
	clusterAction
	describeConfigs
	alterConfigs
	idempotentWrite
	createTokens
	describeTokens
	twoPhaseCommit
)

// Kafka's codes of resource types.
const (
	topic int8 = iota + 2
	group
	cluster
	transactionalID
	delegationToken
	user
)

//nolint:gochecknoglobals // constant parts of the table
var (
	createAny = &Alternative{
		Permission: Permission{create, cluster},
		Override:   "CREATE on the cluster is enough for every topic",
	}
	deleteAny = &Alternative{
		Permission: Permission{remove, cluster},
		KRaftOnly:  true,
		Override:   "DELETE on the cluster is enough to delete every topic (with KRaft)",
	}
	describeToDelete = &Alternative{Permission: Permission{remove, cluster}, KRaftOnly: true}
	writeAny         = &Alternative{
		Permission: Permission{write, topic},
		Since28:    true,
		Override:   "WRITE on a topic is enough for an idempotent producer",
	}
)

// table lists the ACL checks of every API that a broker's listener serves in Kafka 4.4. It omits the checks that only
// fill in the authorized operations of a response, which Kafka logs only at TRACE.
//
//nolint:gochecknoglobals // a constant table
var table = []Request{
	broker(0, "Produce", "", needs(write, topic)),
	broker(0, "Produce", "in a transaction", needs(write, transactionalID), needs(write, topic)),
	broker(1, "Fetch", "", needs(read, topic)),
	broker(1, "Fetch", "as a follower", needs(clusterAction, cluster)),
	broker(2, "ListOffsets", "", needs(describe, topic)),
	broker(3, "Metadata", "", needs(describe, topic)),
	broker(3, "Metadata", "by topic ID", needs(describe, topic)),
	broker(3, "Metadata", "for all topics", filtersQuietly(describe, topic)),
	broker(3, "Metadata", "with the cluster's authorized operations", filters(describe, cluster)),
	controller(3, "Metadata", "that creates a topic", needs(describe, topic), needs(create, topic).or(createAny)),
	broker(8, "OffsetCommit", "", needs(read, group), needs(read, topic)),
	broker(9, "OffsetFetch", "", needs(describe, group), needs(describe, topic)),
	broker(9, "OffsetFetch", "for all topics", needs(describe, group), filters(describe, topic)),
	broker(10, "FindCoordinator", "of a group", needs(describe, group)),
	broker(10, "FindCoordinator", "of a transaction", needs(describe, transactionalID)),
	broker(10, "FindCoordinator", "of a share partition", needs(clusterAction, cluster)),
	broker(11, "JoinGroup", "", needs(read, group)),
	broker(12, "Heartbeat", "", needs(read, group)),
	broker(13, "LeaveGroup", "", needs(read, group)),
	broker(14, "SyncGroup", "", needs(read, group)),
	broker(15, "DescribeGroups", "", needs(describe, group)),
	broker(16, "ListGroups", "", filtersQuietly(describe, group).or(instead(describe, cluster))),
	broker(17, "SaslHandshake", ""),
	broker(18, "ApiVersions", ""),
	controller(19, "CreateTopics", "", needs(create, topic).or(createAny), filtersQuietly(describeConfigs, topic)),
	controller(20, "DeleteTopics", "", needs(remove, topic).or(deleteAny), needs(describe, topic).or(describeToDelete)),
	controller(20, "DeleteTopics", "by topic ID", needs(remove, topic).or(deleteAny)),
	broker(21, "DeleteRecords", "", needs(remove, topic)),
	broker(22, "InitProducerId", "", needs(idempotentWrite, cluster).or(writeAny)),
	broker(22, "InitProducerId", "with a transactional ID", needs(write, transactionalID)),
	broker(22, "InitProducerId", "for two-phase commit", needs(write, transactionalID), needs(twoPhaseCommit, transactionalID)),
	broker(23, "OffsetForLeaderEpoch", "", needs(describe, topic).or(instead(clusterAction, cluster))),
	broker(24, "AddPartitionsToTxn", "", needs(write, transactionalID), needs(write, topic)),
	broker(24, "AddPartitionsToTxn", "as a broker", needs(clusterAction, cluster)),
	broker(25, "AddOffsetsToTxn", "", needs(write, transactionalID), needs(read, group)),
	broker(26, "EndTxn", "", needs(write, transactionalID)),
	broker(27, "WriteTxnMarkers", "", needs(alter, cluster).or(instead(clusterAction, cluster))),
	broker(28, "TxnOffsetCommit", "", needs(write, transactionalID), needs(read, group), needs(read, topic)),
	broker(29, "DescribeAcls", "", needs(describe, cluster)),
	controller(30, "CreateAcls", "", needs(alter, cluster)),
	controller(31, "DeleteAcls", "", needs(alter, cluster)),
	broker(32, "DescribeConfigs", "of a topic", needs(describeConfigs, topic)),
	broker(32, "DescribeConfigs", "of a group", needs(describeConfigs, group)),
	broker(32, "DescribeConfigs", "of a broker", needs(describeConfigs, cluster)),
	broker(32, "DescribeConfigs", "of client metrics", needs(describeConfigs, cluster)),
	broker(32, "DescribeConfigs", "of a logger", needs(describeConfigs, cluster)),
	controller(33, "AlterConfigs", "of a topic", needs(alterConfigs, topic)),
	controller(33, "AlterConfigs", "of a group", needs(alterConfigs, group)),
	controller(33, "AlterConfigs", "of a broker", needs(alterConfigs, cluster)),
	controller(33, "AlterConfigs", "of client metrics", needs(alterConfigs, cluster)),
	broker(34, "AlterReplicaLogDirs", "", needs(alter, cluster)),
	broker(35, "DescribeLogDirs", "", needs(describe, cluster)),
	broker(36, "SaslAuthenticate", ""),
	controller(37, "CreatePartitions", "", needs(alter, topic)),
	broker(38, "CreateDelegationToken", ""),
	controller(38, "CreateDelegationToken", "for another user", needs(createTokens, user)),
	broker(39, "RenewDelegationToken", ""),
	broker(40, "ExpireDelegationToken", ""),
	broker(41, "DescribeDelegationToken", "of another user", filters(describe, delegationToken).or(instead(describeTokens, user))),
	broker(42, "DeleteGroups", "", needs(remove, group)),
	controller(43, "ElectLeaders", "", needs(alter, cluster)),
	controller(44, "IncrementalAlterConfigs", "of a topic", needs(alterConfigs, topic)),
	controller(44, "IncrementalAlterConfigs", "of a group", needs(alterConfigs, group)),
	controller(44, "IncrementalAlterConfigs", "of a broker", needs(alterConfigs, cluster)),
	controller(44, "IncrementalAlterConfigs", "of client metrics", needs(alterConfigs, cluster)),
	broker(44, "IncrementalAlterConfigs", "of a logger", needs(alterConfigs, cluster)),
	controller(45, "AlterPartitionReassignments", "", needs(alter, cluster)),
	controller(46, "ListPartitionReassignments", "", needs(describe, cluster)),
	broker(47, "OffsetDelete", "", needs(remove, group), needs(read, topic)),
	broker(48, "DescribeClientQuotas", "", needs(describeConfigs, cluster)),
	controller(49, "AlterClientQuotas", "", needs(alterConfigs, cluster)),
	broker(50, "DescribeUserScramCredentials", "", needs(describe, cluster)),
	controller(51, "AlterUserScramCredentials", "", needs(alter, cluster)),
	controller(55, "DescribeQuorum", "", needs(describe, cluster)),
	controller(57, "UpdateFeatures", "", needs(alter, cluster)),
	broker(60, "DescribeCluster", ""),
	broker(60, "DescribeCluster", "with the authorized operations", filters(describe, cluster)),
	broker(61, "DescribeProducers", "", needs(read, topic)),
	controller(64, "UnregisterBroker", "", needs(alter, cluster)),
	broker(65, "DescribeTransactions", "", needs(describe, transactionalID), filters(describe, topic)),
	broker(66, "ListTransactions", "", filters(describe, transactionalID)),
	broker(68, "ConsumerGroupHeartbeat", "", needs(read, group), needs(describe, topic).notIn3()),
	broker(69, "ConsumerGroupDescribe", "", needs(describe, group), needs(describe, topic).notIn3()),
	broker(71, "GetTelemetrySubscriptions", ""),
	broker(72, "PushTelemetry", ""),
	broker(74, "ListConfigResources", "", needs(describeConfigs, cluster)),
	broker(75, "DescribeTopicPartitions", "", needs(describe, topic)),
	broker(75, "DescribeTopicPartitions", "for all topics", filters(describe, topic)),
	broker(76, "ShareGroupHeartbeat", "", needs(read, group), needs(describe, topic)),
	broker(77, "ShareGroupDescribe", "", needs(describe, group), needs(describe, topic)),
	broker(78, "ShareFetch", "", needs(read, group), needs(read, topic)),
	broker(79, "ShareAcknowledge", "", needs(read, group), needs(read, topic)),
	controller(80, "AddRaftVoter", "", needs(alter, cluster)),
	controller(81, "RemoveRaftVoter", "", needs(alter, cluster)),
	broker(83, "InitializeShareGroupState", "", needs(clusterAction, cluster)),
	broker(84, "ReadShareGroupState", "", needs(clusterAction, cluster)),
	broker(85, "WriteShareGroupState", "", needs(clusterAction, cluster)),
	broker(86, "DeleteShareGroupState", "", needs(clusterAction, cluster)),
	broker(87, "ReadShareGroupStateSummary", "", needs(clusterAction, cluster)),
	broker(88, "StreamsGroupHeartbeat", "", needs(read, group), needs(describe, topic)),
	controller(88, "StreamsGroupHeartbeat", "that creates a topic", needs(read, group), needs(describe, topic), needs(create, topic).or(createAny)),
	broker(89, "StreamsGroupDescribe", "", needs(describe, group), needs(describe, topic)),
	broker(90, "DescribeShareGroupOffsets", "", needs(describe, group), needs(describe, topic)),
	broker(90, "DescribeShareGroupOffsets", "for all topics", needs(describe, group), filters(describe, topic)),
	broker(91, "AlterShareGroupOffsets", "", needs(read, group), needs(read, topic)),
	broker(92, "DeleteShareGroupOffsets", "", needs(remove, group), needs(read, topic)),
	broker(93, "StreamsGroupTopologyDescriptionUpdate", "", needs(read, group)),
	controller(94, "UnregisterController", "", needs(alter, cluster)),
}

func broker(key int16, api, variant string, checks ...Check) Request {
	return Request{Key: key, API: api, Variant: variant, Checks: checks}
}

func controller(key int16, api, variant string, checks ...Check) Request {
	return Request{Key: key, API: api, Variant: variant, Controller: true, Checks: checks}
}

func needs(operation, resource int8) Check {
	return Check{Permission: Permission{operation, resource}}
}

func filters(operation, resource int8) Check { //nolint:unparam // the operation stays a parameter so that each row of the table shows it
	return Check{Permission: Permission{operation, resource}, Denial: Filters}
}

func filtersQuietly(operation, resource int8) Check {
	return Check{Permission: Permission{operation, resource}, Denial: FiltersQuietly}
}

func instead(operation, resource int8) *Alternative {
	return &Alternative{Permission: Permission{operation, resource}}
}

func (c Check) or(a *Alternative) Check {
	c.Or = a
	return c
}

func (c Check) notIn3() Check {
	c.NotIn3 = true
	return c
}
