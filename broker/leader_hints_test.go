package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLeaderHintsAreSentOnlyInVersionsThatSupportThem(t *testing.T) {
	t.Parallel()
	proxies, _ := startThreeProxies(t)
	const partitions = 60 // the chance that broker 1 leads all of them is below 1 in 10²⁸
	if _, err := kadm.NewClient(client(t, proxies[0].Addr("PLAINTEXT"))).CreateTopic(testContext(t), partitions, 1, nil, "spread"); err != nil {
		t.Fatal(err)
	}
	r := dial(t, proxies[0].Addr("PLAINTEXT"))
	described := fetchMetadata(r, "spread").Topics[0]
	for _, p := range described.Partitions {
		if p.Leader == 1 {
			continue
		}
		for _, version := range []int16{12, 16} {
			fetch := kmsg.NewPtrFetchRequest()
			fetch.Version, fetch.SessionEpoch = version, -1
			topic := kmsg.NewFetchRequestTopic()
			topic.Topic, topic.TopicID = "spread", described.TopicID
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.Partition, partition.PartitionMaxBytes = p.Partition, 1<<20
			topic.Partitions = append(topic.Partitions, partition)
			fetch.Topics = append(fetch.Topics, topic)
			resp := roundTrip[*kmsg.FetchResponse](r, fetch)
			got := resp.Topics[0].Partitions[0]
			checkLeaderHint(t, "Fetch", version, version >= 16, got.ErrorCode, got.CurrentLeader.LeaderID, len(resp.Brokers))
		}
		for _, version := range []int16{9, 10} {
			produce := kmsg.NewPtrProduceRequest()
			produce.Version = version
			produce.Acks = -1
			produce.TimeoutMillis = 1000
			topic := kmsg.NewProduceRequestTopic()
			topic.Topic = "spread"
			partition := kmsg.NewProduceRequestTopicPartition()
			partition.Partition, partition.Records = p.Partition, batch("hello")
			topic.Partitions = append(topic.Partitions, partition)
			produce.Topics = append(produce.Topics, topic)
			resp := roundTrip[*kmsg.ProduceResponse](r, produce)
			got := resp.Topics[0].Partitions[0]
			checkLeaderHint(t, "Produce", version, version >= 10, got.ErrorCode, got.CurrentLeader.LeaderID, len(resp.Brokers))
		}
		return
	}
	t.Error("broker 1 leads all partitions: nothing was tried")
}

// checkLeaderHint checks the response of a broker that does not lead a partition. The error must be
// NOT_LEADER_OR_FOLLOWER, and the response must name the leader and its address if and only if wantHint is set.
func checkLeaderHint(t *testing.T, api string, version int16, wantHint bool, code int16, leader int32, addressCount int) {
	t.Helper()
	namesLeader := leader > 1 // the request went to broker 1
	wantAddresses := 0
	if wantHint {
		wantAddresses = 1
	}
	if code != kerr.NotLeaderForPartition.Code || namesLeader != wantHint || addressCount != wantAddresses {
		t.Errorf("%s, version %d, of a partition that another leads = %v, leader %d, %d addresses, want NOT_LEADER_OR_FOLLOWER with a hint: %v",
			api, version, kerr.ErrorForCode(code), leader, addressCount, wantHint)
	}
}
