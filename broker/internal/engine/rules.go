package engine

import "github.com/twmb/franz-go/pkg/kmsg"

// embeddedRules returns the rule for each API that the engine serves from kfake. Other APIs never reach the backend.
// The API layer handles those for security, quotas, features and the connection itself. Telemetry is not served, as by
// any broker without a receiver for it. DescribeQuorum and replication do not apply to the engine.
//
// These differences from Kafka are not corrected:
//   - Leader epochs also rise with each start of the engine.
//   - Compacted topics are not compacted.
//   - A producer ID is never forgotten once a batch was written with it.
//   - A producer's epoch applies to all partitions, so a new batch with the previous epoch is rejected. A duplicate of
//     a written batch is recognized: see [producerWindows].
func embeddedRules() map[int16]apiRule {
	return map[int16]apiRule{
		int16(kmsg.Produce):     {countsOwnElements: true, plan: typedPlanner(planProduce)},
		int16(kmsg.Fetch):       {countsOwnElements: true, plan: typedPlanner(planFetch)},
		int16(kmsg.ListOffsets): {plan: typedPlanner(planListOffsets)},
		int16(kmsg.Metadata):    {plan: typedPlanner(planMetadata)},

		int16(kmsg.OffsetCommit):    {persistent: true, plan: typedPlanner(planOffsetCommit)},
		int16(kmsg.OffsetFetch):     {plan: typedPlanner(planOffsetFetch)},
		int16(kmsg.FindCoordinator): {plan: typedPlanner(planFindCoordinator)},
		int16(kmsg.JoinGroup):       {plan: typedPlanner(planJoinGroup)},
		int16(kmsg.Heartbeat):       {plan: typedPlanner(planHeartbeat)},
		int16(kmsg.LeaveGroup):      {plan: typedPlanner(planLeaveGroup)},
		int16(kmsg.SyncGroup):       {plan: typedPlanner(planSyncGroup)},
		int16(kmsg.DescribeGroups):  {plan: typedPlanner(planDescribeGroups)},
		int16(kmsg.ListGroups):      {plan: typedPlanner(planListGroups)},
		int16(kmsg.DeleteGroups):    {persistent: true},
		int16(kmsg.OffsetDelete):    {persistent: true, plan: typedPlanner(planOffsetDelete)},

		int16(kmsg.CreateTopics):         {persistent: true, plan: typedPlanner(planCreateTopics)},
		int16(kmsg.DeleteTopics):         {persistent: true, exclusive: true, plan: typedPlanner(planDeleteTopics)},
		int16(kmsg.DeleteRecords):        {plan: typedPlanner(planDeleteRecords)},
		int16(kmsg.CreatePartitions):     {persistent: true, plan: typedPlanner(planCreatePartitions)},
		int16(kmsg.OffsetForLeaderEpoch): {plan: typedPlanner(planOffsetForLeaderEpoch)},

		int16(kmsg.InitProducerID): {persistent: true, plan: typedPlanner(planInitProducerID)},
		// Versions of AddPartitionsToTxn after 3 are sent only by brokers.
		int16(kmsg.AddPartitionsToTxn):   {persistent: true, maxVersion: 3, plan: typedPlanner(planAddPartitionsToTxn)},
		int16(kmsg.AddOffsetsToTxn):      {persistent: true, plan: typedPlanner(planAddOffsetsToTxn)},
		int16(kmsg.EndTxn):               {persistent: true, plan: typedPlanner(planEndTxn)},
		int16(kmsg.TxnOffsetCommit):      {persistent: true, plan: typedPlanner(planTxnOffsetCommit)},
		int16(kmsg.DescribeProducers):    {},
		int16(kmsg.DescribeTransactions): {plan: typedPlanner(planDescribeTransactions)},
		int16(kmsg.ListTransactions):     {plan: typedPlanner(planListTransactions)},

		int16(kmsg.DescribeConfigs): {plan: typedPlanner(planDescribeConfigs)},
		int16(kmsg.AlterConfigs):    {persistent: true, exclusive: true, plan: typedPlanner(planAlterConfigs)},
		int16(kmsg.IncrementalAlterConfigs): {
			persistent: true, exclusive: true, plan: typedPlanner(planIncrementalAlterConfigs),
		},
		int16(kmsg.ListConfigResources):        {plan: typedPlanner(planListConfigResources)},
		int16(kmsg.DescribeLogDirs):            {plan: typedPlanner(planDescribeLogDirs)},
		int16(kmsg.ElectLeaders):               {plan: typedPlanner(planElectLeaders)},
		int16(kmsg.AlterPartitionAssignments):  {plan: typedPlanner(planAlterPartitionAssignments)},
		int16(kmsg.ListPartitionReassignments): {},
		int16(kmsg.DescribeCluster):            {plan: typedPlanner(planDescribeCluster)},
		int16(kmsg.DescribeTopicPartitions):    {plan: typedPlanner(planDescribeTopicPartitions)},

		int16(kmsg.ConsumerGroupHeartbeat):    {plan: typedPlanner(planConsumerGroupHeartbeat)},
		int16(kmsg.ConsumerGroupDescribe):     {plan: typedPlanner(planConsumerGroupDescribe)},
		int16(kmsg.ShareGroupHeartbeat):       {},
		int16(kmsg.ShareGroupDescribe):        {plan: typedPlanner(planShareGroupDescribe)},
		int16(kmsg.ShareFetch):                {plan: typedPlanner(planShareFetch)},
		int16(kmsg.ShareAcknowledge):          {plan: typedPlanner(planShareAcknowledge)},
		int16(kmsg.DescribeShareGroupOffsets): {plan: typedPlanner(planDescribeShareGroupOffsets)},
		int16(kmsg.AlterShareGroupOffsets):    {plan: typedPlanner(planAlterShareGroupOffsets)},
		int16(kmsg.DeleteShareGroupOffsets):   {},
	}
}

// supportedVersions returns the API versions that clients may use: the backend's, limited to those that kmsg and the
// engine's rules support.
func (e *Engine) supportedVersions(backendVersions *kmsg.ApiVersionsResponse) map[int16]VersionRange {
	versions := make(map[int16]VersionRange, len(e.rules))
	for _, api := range backendVersions.ApiKeys {
		rule, ok := e.rules[api.ApiKey]
		emptyRequest := kmsg.RequestForKey(api.ApiKey)
		if !ok || emptyRequest == nil {
			continue
		}
		v := VersionRange{Min: api.MinVersion, Max: min(api.MaxVersion, emptyRequest.MaxVersion())}
		if rule.maxVersion != 0 {
			v.Max = min(v.Max, rule.maxVersion)
		}
		versions[api.ApiKey] = v
	}
	return versions
}
