package broker_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// formatPlacement returns each partition's leader and replicas as text. It checks that Metadata and
// DescribeTopicPartitions agree on them.
func formatPlacement(t *testing.T, r *rawConn, topic string) string {
	t.Helper()
	var listed []string
	describe := kmsg.NewPtrDescribeTopicPartitionsRequest()
	describe.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}
	described := roundTrip[*kmsg.DescribeTopicPartitionsResponse](r, describe).Topics[0].Partitions
	for i, p := range fetchMetadata(r, topic).Topics[0].Partitions {
		inMetadata := fmt.Sprint(p.Leader, p.Replicas)
		if inDescription := fmt.Sprint(described[i].LeaderID, described[i].Replicas); inDescription != inMetadata {
			t.Errorf("partition %d is %s in Metadata and %s in DescribeTopicPartitions", i, inMetadata, inDescription)
		}
		listed = append(listed, inMetadata)
	}
	return strings.Join(listed, ", ")
}

// createWithReplicas requests a topic with one partition for each list of replicas, and returns the topic's result.
func createWithReplicas(r *rawConn, name string, replicas ...[]int32) kmsg.CreateTopicsResponseTopic {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, list := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: list})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.Topics = 7, []kmsg.CreateTopicsRequestTopic{topic}
	return roundTrip[*kmsg.CreateTopicsResponse](r, req).Topics[0]
}

// reassign requests new replicas for a partition, and returns the partition's error. allowFactorChange permits a
// different number of replicas than before.
func reassign(r *rawConn, topic string, partition int32, allowFactorChange bool, replicas ...int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Version, req.AllowReplicationFactorChange = 1, allowFactorChange
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}},
	}
	return kerr.ErrorForCode(roundTrip[*kmsg.AlterPartitionAssignmentsResponse](r, req).Topics[0].Partitions[0].ErrorCode)
}

func TestASharedEnginePlacesReplicasAsAskedOrRefuses(t *testing.T) {
	t.Parallel()
	cfg := broker.EngineConfig{Listen: engineHost + ":0", Dir: t.TempDir()}
	bootstrap, _, stop := startEngine(t, cfg)
	r := dial(t, netip.MustParseAddrPort(bootstrap))
	if got := createWithReplicas(r, "t", []int32{3, 1}, []int32{3, 2}); got.ErrorCode != 0 {
		t.Fatalf("CreateTopics = %+v", got)
	}
	grow := func(replicas ...int32) error {
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 3, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: replicas}}}}
		return kerr.ErrorForCode(roundTrip[*kmsg.CreatePartitionsResponse](r, req).Topics[0].ErrorCode)
	}
	for _, step := range []struct {
		what      string
		got, want error
	}{
		{"uneven replica lists", kerr.ErrorForCode(createWithReplicas(r, "u", []int32{1}, []int32{1, 2}).ErrorCode), kerr.InvalidReplicaAssignment},
		{"a new partition with fewer replicas", grow(2), kerr.InvalidReplicaAssignment},
		{"a new partition", grow(2, 1), nil},
		{"another leader", reassign(r, "t", 0, true, 1, 3), kerr.InvalidReplicaAssignment},
		{"more replicas, not allowed", reassign(r, "t", 0, false, 3, 2, 1), kerr.InvalidReplicationFactor},
		{"more replicas", reassign(r, "t", 0, true, 3, 2, 1), nil},
	} {
		if !errors.Is(step.got, step.want) {
			t.Errorf("%s = %v, want %v", step.what, step.got, step.want)
		}
	}
	const want = "3 [3 2 1], 3 [3 2], 2 [2 1]"
	if got := formatPlacement(t, r, "t"); got != want {
		t.Errorf("placement = %s, want %s", got, want)
	}
	stop()
	bootstrap, _, _ = startEngine(t, cfg)
	if got := formatPlacement(t, dial(t, netip.MustParseAddrPort(bootstrap)), "t"); got != want {
		t.Errorf("placement after a restart = %s, want %s", got, want)
	}
}

func TestANewTopicGetsTheDefaultsThatItsBrokerDescribes(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	for i, test := range []struct {
		properties           []string
		partitions, replicas int
	}{
		{nil, 1, 1},
		{[]string{"num.partitions=4", "default.replication.factor=2"}, 4, 2},
	} {
		b, _ := startStoppable(t, proxyConfig(t, i+1, bootstrap, metadata, test.properties...))
		r, name := dial(t, b.Addr("PLAINTEXT")), fmt.Sprint("t", i)
		createWithReplicas(r, name)
		auto := kmsg.NewPtrMetadataRequest()
		auto.Version, auto.AllowAutoTopicCreation = 12, true
		auto.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}, {Topic: new(name + "-auto")}}
		for _, topic := range roundTrip[*kmsg.MetadataResponse](r, auto).Topics {
			if got := topic.Partitions; len(got) != test.partitions || len(got[0].Replicas) != test.replicas {
				t.Errorf("with %v, %s has %+v, want %d partitions of %d replicas", test.properties, *topic.Topic, got, test.partitions, test.replicas)
			}
		}
	}
}

func TestAnElectionFailsForAPartitionWhoseBrokerIsDown(t *testing.T) {
	t.Parallel()
	all, stops := startThreeProxies(t)
	r := dial(t, all[0].Addr("PLAINTEXT"))
	createWithReplicas(r, "t", []int32{1, 3}, []int32{3, 1})
	stops[2]()
	testenv.Eventually(t, "only broker 3 to be fenced", func() bool { return len(fetchMetadata(r, "t").Brokers) == 2 })
	elect := func(election int8, topics ...kmsg.ElectLeadersRequestTopic) string {
		req := kmsg.NewPtrElectLeadersRequest()
		req.Version = 2
		req.ElectionType = election
		req.Topics = topics
		var results []string
		for _, topic := range roundTrip[*kmsg.ElectLeadersResponse](r, req).Topics {
			for _, p := range topic.Partitions {
				results = append(results, fmt.Sprint(topic.Topic, "-", p.Partition, " ", kerr.TypedErrorForCode(p.ErrorCode).Message))
			}
		}
		return strings.Join(results, ", ")
	}
	got := elect(1, kmsg.ElectLeadersRequestTopic{Topic: "t", Partitions: []int32{0, 1}})
	if want := "t-0 ELECTION_NOT_NEEDED, t-1 ELIGIBLE_LEADERS_NOT_AVAILABLE"; got != want {
		t.Errorf("unclean election = %s, want %s", got, want)
	}
	if got, want := elect(0), "t-1 PREFERRED_LEADER_NOT_AVAILABLE"; got != want {
		t.Errorf("preferred election of all partitions = %s, want %s", got, want)
	}
}

func TestNoBrokerIsAheadOfTheQuorumLeader(t *testing.T) {
	t.Parallel()
	all, _ := startThreeProxies(t)
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = 2
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	for i, b := range all {
		p := roundTrip[*kmsg.DescribeQuorumResponse](dial(t, b.Addr("PLAINTEXT")), req).Topics[0].Partitions[0]
		end := p.CurrentVoters[0].LogEndOffset
		for _, o := range p.Observers {
			if o.LogEndOffset > end || p.HighWatermark > end {
				t.Errorf("broker %d describes the quorum as %+v, want nothing ahead of the leader", i+1, p)
			}
		}
	}
}

func TestInternalTopicsOfASharedEngineTakeNoRecords(t *testing.T) {
	t.Parallel()
	all, _ := startThreeProxies(t)
	ctx, cl := testContext(t), client(t, all[2].Addr("PLAINTEXT"), kgo.AllowAutoTopicCreation())
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 2, 1, nil, "__transaction_state"); err != nil {
		t.Fatal(err)
	}
	for name, partitions := range map[string]int{"__consumer_offsets": 50, "__transaction_state": 2} {
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: name, Key: []byte("k")}).FirstErr(); !errors.Is(err, kerr.InvalidTopicException) {
			t.Errorf("producing to %s = %v, want INVALID_TOPIC_EXCEPTION", name, err)
		}
		if got := fetchMetadata(dial(t, all[0].Addr("PLAINTEXT")), name).Topics[0]; !got.IsInternal || len(got.Partitions) != partitions {
			t.Errorf("%s has %d partitions and IsInternal %t, want %d and true", name, len(got.Partitions), got.IsInternal, partitions)
		}
	}
}
