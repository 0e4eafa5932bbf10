package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// apiTable returns the entries of all APIs, including brokerlab's own if opts.OwnAPIs is set. Each API's file
// NN_name.go documents its versions, its permissions and its differences from Kafka. A test checks that the table and
// the files agree.
func apiTable(opts Options) []apiEntry {
	entries := []apiEntry{
		forwardedAPI(kmsg.Produce, 3, 13, produce()),
		forwardedAPI(kmsg.Fetch, 4, 18, fetch()),
		forwardedAPI(kmsg.ListOffsets, 1, 11, listOffsets()),
		withEngineVersions(asyncAPI(kmsg.Metadata, 0, 13, []string{"Topics.Topic", "Topics.TopicID"},
			describeMetadata)),
		forwardedAPI(kmsg.OffsetCommit, 2, 10, offsetCommit()),
		forwardedAPI(kmsg.OffsetFetch, 1, 10, offsetFetch()),
		forwardedAPI(kmsg.FindCoordinator, 0, 6, findCoordinator()),
		forwardedAPI(kmsg.JoinGroup, 0, 9, joinGroup()),
		forwardedAPI(kmsg.Heartbeat, 0, 4, heartbeat()),
		forwardedAPI(kmsg.LeaveGroup, 0, 5, leaveGroup()),
		forwardedAPI(kmsg.SyncGroup, 0, 5, syncGroup()),
		forwardedAPI(kmsg.DescribeGroups, 0, 6, describeGroups()),
		forwardedAPI(kmsg.ListGroups, 0, 5, listGroups()),
		syncAPI(kmsg.SASLHandshake, 0, 1, saslHandshake),
		asyncAPI(kmsg.ApiVersions, 0, 5, nil, apiVersions),
		forwardedAPI(kmsg.CreateTopics, 2, 7, createTopics()),
		forwardedAPI(kmsg.DeleteTopics, 1, 6, deleteTopics()),
		forwardedAPI(kmsg.DeleteRecords, 0, 2, deleteRecords()),
		forwardedAPI(kmsg.InitProducerID, 0, 5, initProducerID()),
		forwardedAPI(kmsg.OffsetForLeaderEpoch, 2, 4, offsetForLeaderEpoch()),
		forwardedAPI(kmsg.AddPartitionsToTxn, 0, 3, addPartitionsToTxn()),
		forwardedAPI(kmsg.AddOffsetsToTxn, 0, 4, addOffsetsToTxn()),
		forwardedAPI(kmsg.EndTxn, 0, 5, endTxn()),
		forwardedAPI(kmsg.TxnOffsetCommit, 0, 6, txnOffsetCommit()),
		syncAPI(kmsg.DescribeACLs, 1, 3, describeACLs),
		blocking(syncAPI(kmsg.CreateACLs, 1, 3, createACLs)),
		blocking(syncAPI(kmsg.DeleteACLs, 1, 3, deleteACLs)),
		withEngineVersions(asyncAPI(kmsg.DescribeConfigs, 1, 4, nil, describeConfigs)),
		blocking(withEngineVersions(asyncAPI(kmsg.AlterConfigs, 0, 2, nil, alterConfigs))),
		asyncAPI(kmsg.AlterReplicaLogDirs, 1, 2, []string{"Dirs.Topics.Topic"}, alterReplicaLogDirs),
		forwardedAPI(kmsg.DescribeLogDirs, 1, 5, describeLogDirs()),
		syncAPI(kmsg.SASLAuthenticate, 0, 2, saslAuthenticate),
		forwardedAPI(kmsg.CreatePartitions, 0, 3, createPartitions()),
		forwardedAPI(kmsg.DeleteGroups, 0, 2, deleteGroups()),
		forwardedAPI(kmsg.ElectLeaders, 0, 2, electLeaders()),
		blocking(withEngineVersions(asyncAPI(kmsg.IncrementalAlterConfigs, 0, 1, nil, incrementalAlterConfigs))),
		forwardedAPI(kmsg.AlterPartitionAssignments, 0, 1, alterPartitionReassignments()),
		forwardedAPI(kmsg.ListPartitionReassignments, 0, 0, listPartitionReassignments()),
		forwardedAPI(kmsg.OffsetDelete, 0, 0, offsetDelete()),
		withPermissions(syncAPI(kmsg.DescribeClientQuotas, 0, 1, describeClientQuotas),
			clusterPermission(acl.DescribeConfigs)),
		withPermissions(blocking(syncAPI(kmsg.AlterClientQuotas, 0, 1, alterClientQuotas)),
			clusterPermission(acl.AlterConfigs)),
		withPermissions(syncAPI(kmsg.DescribeUserSCRAMCredentials, 0, 0, describeUserSCRAMCredentials),
			clusterPermission(acl.Describe)),
		withPermissions(blocking(syncAPI(kmsg.AlterUserSCRAMCredentials, 0, 0, alterUserSCRAMCredentials)),
			clusterPermission(acl.Alter)),
		withPermissions(syncAPI(kmsg.DescribeQuorum, 0, 2, describeQuorum), clusterPermission(acl.Describe)),
		withPermissions(blocking(syncAPI(kmsg.UpdateFeatures, 0, 2, updateFeatures)), clusterPermission(acl.Alter)),
		syncAPI(kmsg.DescribeCluster, 0, 2, describeCluster),
		forwardedAPI(kmsg.DescribeProducers, 0, 0, describeProducers()),
		withPermissions(blocking(syncAPI(kmsg.UnregisterBroker, 0, 0, unregisterBroker)), clusterPermission(acl.Alter)),
		forwardedAPI(kmsg.DescribeTransactions, 0, 0, describeTransactions()),
		forwardedAPI(kmsg.ListTransactions, 0, 2, listTransactions()),
		forwardedAPI(kmsg.ConsumerGroupHeartbeat, 0, 1, consumerGroupHeartbeat()),
		forwardedAPI(kmsg.ConsumerGroupDescribe, 0, 1, consumerGroupDescribe()),
		forwardedAPI(kmsg.ListConfigResources, 0, 1, listConfigResources()),
		forwardedAPI(kmsg.DescribeTopicPartitions, 0, 0, describeTopicPartitions()),
		forwardedAPI(kmsg.ShareGroupHeartbeat, 1, 1, shareGroupHeartbeat()),
		forwardedAPI(kmsg.ShareGroupDescribe, 1, 1, shareGroupDescribe()),
		forwardedAPI(kmsg.ShareFetch, 1, 2, shareFetch()),
		forwardedAPI(kmsg.ShareAcknowledge, 1, 2, shareAcknowledge()),
		forwardedAPI(kmsg.DescribeShareGroupOffsets, 0, 1, describeShareGroupOffsets()),
		forwardedAPI(kmsg.AlterShareGroupOffsets, 0, 0, alterShareGroupOffsets()),
		forwardedAPI(kmsg.DeleteShareGroupOffsets, 0, 0, deleteShareGroupOffsets()),
	}
	names := opts.Keys.Names()
	for _, entry := range []apiEntry{
		withPermissions(syncAPI(kmsg.Key(opts.Keys.ListClientConnections), 0, 0, listClientConnections),
			clusterPermission(acl.Describe)),
		asyncAPI(kmsg.Key(opts.Keys.PushConfig), 0, 0, nil, pushConfig),
	} {
		entry.name = names[entry.key]
		entry.unadvertised = entry.key == opts.Keys.PushConfig && opts.ConfigPolicy == nil
		entries = append(entries, entry)
	}
	if !opts.OwnAPIs {
		return entries
	}
	for _, entry := range []apiEntry{
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultDescribeConnectionsKey), 0, 0, describeConnections),
			clusterPermission(acl.Describe)),
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultDescribeKernelKey), 0, 0, describeKernel),
			clusterPermission(acl.Describe)),
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultDescribeClosedKey), 0, 0, describeClosedConnections),
			clusterPermission(acl.Describe)),
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultDescribeLimitsKey), 0, 0, describeLimits),
			clusterPermission(acl.Describe)),
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultCloseConnectionsKey), 0, 0, closeConnections),
			clusterPermission(acl.Alter)),
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultDescribeTimelineKey), 0, 0, describeConnectionTimeline),
			clusterPermission(acl.Describe)),
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultDescribeClientConfigsKey), 0, 0, describeClientConfigs),
			clusterPermission(acl.Describe)),
		withPermissions(syncAPI(kmsg.Key(protocol.DefaultDescribeMetadataKey), 0, 0, describeClusterMetadata),
			clusterPermission(acl.Describe)),
	} {
		entry.name = names[entry.key]
		entries = append(entries, entry)
	}
	return entries
}

// CheckKeys returns an error if one of the configurable API keys is already used by another API.
func CheckKeys(keys protocol.Keys) error {
	names := map[int16]string{}
	for _, entry := range apiTable(Options{Keys: keys, OwnAPIs: true}) {
		if existingAPI, taken := names[entry.key]; taken {
			return fmt.Errorf(
				"API key %d is already used by %s: change list.client.connections.api.key or push.config.api.key",
				entry.key, existingAPI,
			)
		}
		names[entry.key] = entry.name
	}
	return nil
}

// supportedAPIs returns the entries by API key, with their versions limited to those of the engine. It omits a
// forwarded API that has no version in common with the engine.
func supportedAPIs(entries []apiEntry, engineVersions map[int16]engine.VersionRange) map[int16]*apiEntry {
	byKey := make(map[int16]*apiEntry, len(entries))
	for i := range entries {
		entry := &entries[i]
		versions, ok := engineVersions[entry.key]
		if entry.usesEngine && ok {
			// An API with a local handler keeps its minimum version, whatever the engine's minimum is.
			entry.maxVersion = min(entry.maxVersion, versions.Max)
		}
		if !entry.local {
			entry.minVersion = max(entry.minVersion, versions.Min)
			entry.maxVersion = min(entry.maxVersion, versions.Max)
			if !ok || entry.minVersion > entry.maxVersion {
				continue
			}
		}
		byKey[entry.key] = entry
	}
	return byKey
}
