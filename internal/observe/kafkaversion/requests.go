package kafkaversion

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Release is a release of Kafka 4, with the request versions that it accepts.
type Release struct {
	Name   string             // with all three numbers
	Oldest map[kmsg.Key]int16 // the oldest accepted version of each API; no entry is 0
}

// ParseRelease returns a release whose request versions are known. 4.1 means 4.1.0.
//
// The versions are the validVersions of the request definitions in each release's kafka-clients jar. ApiVersions is no
// guide: it advertises Produce v0 to v2, which are refused (KAFKA-18659).
func ParseRelease(text string) (Release, error) {
	known := []string{"4.0.0", "4.0.1", "4.0.2", "4.1.0", "4.1.1", "4.1.2", "4.2.0", "4.2.1", "4.2.2", "4.3.0", "4.3.1", "4.3.2", "4.4.0"}
	i := slices.IndexFunc(known, func(name string) bool { return name == text || name == text+".0" })
	if i < 0 {
		return Release{}, fmt.Errorf("the request versions of Kafka %.40q are not known (allowed: %s)", text, strings.Join(known, ", "))
	}
	oldest := map[kmsg.Key]int16{ // KIP-896
		kmsg.Produce: 3, kmsg.Fetch: 4, kmsg.ListOffsets: 1, kmsg.OffsetCommit: 2, kmsg.OffsetFetch: 1, kmsg.OffsetForLeaderEpoch: 2,
		kmsg.CreateTopics: 2, kmsg.DeleteTopics: 1, kmsg.WriteTxnMarkers: 1, kmsg.DescribeConfigs: 1,
		kmsg.DescribeACLs: 1, kmsg.CreateACLs: 1, kmsg.DeleteACLs: 1, kmsg.AlterReplicaLogDirs: 1, kmsg.DescribeLogDirs: 1,
		kmsg.CreateDelegationToken: 1, kmsg.RenewDelegationToken: 1, kmsg.ExpireDelegationToken: 1, kmsg.DescribeDelegationToken: 1,
	}
	if known[i] == "4.0.0" { // 4.0.1 restored v0 and v1 (KAFKA-19444)
		oldest[kmsg.JoinGroup] = 2
	}
	if !strings.HasPrefix(known[i], "4.0.") { // v0 was the early access of share groups
		oldest[kmsg.ShareGroupHeartbeat], oldest[kmsg.ShareGroupDescribe], oldest[kmsg.ShareFetch], oldest[kmsg.ShareAcknowledge] = 1, 1, 1, 1
	}
	return Release{Name: known[i], Oldest: oldest}, nil
}

// NodesOnly reports whether only brokers and controllers send this API.
func NodesOnly(api kmsg.Key) bool {
	return slices.Contains([]kmsg.Key{
		kmsg.LeaderAndISR, kmsg.StopReplica, kmsg.UpdateMetadata, kmsg.ControlledShutdown, // removed with ZooKeeper mode
		kmsg.Vote, kmsg.BeginQuorumEpoch, kmsg.EndQuorumEpoch, kmsg.AlterPartition, kmsg.Envelope, kmsg.FetchSnapshot, kmsg.UpdateRaftVoter,
		kmsg.BrokerRegistration, kmsg.BrokerHeartbeat, kmsg.ControllerRegistration, kmsg.AllocateProducerIDs, kmsg.AssignReplicasToDirs,
	}, api)
}

// RequestName is Kafka's name of an API, such as InitProducerId.
func RequestName(api kmsg.Key) string {
	return strings.NewReplacer("ACL", "Acl", "SASL", "Sasl", "SCRAM", "Scram", "ISR", "Isr", "ID", "Id",
		"PartitionAssignments", "PartitionReassignments", "Unknown", fmt.Sprintf("Key%d", api)).Replace(api.Name())
}
