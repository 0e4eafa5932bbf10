package broker_test

import (
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// longPollRequest returns a Fetch request that waits a minute for the first record of a topic.
func longPollRequest(topic string) *kmsg.FetchRequest {
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version = 12
	fetch.MaxWaitMillis = 60_000
	fetch.MinBytes = 1
	fetch.MaxBytes = 1 << 20
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return fetch
}

// The broker has one I/O thread. A Fetch request that waits for records must not occupy it.
func TestALongPollHoldsNoWorker(t *testing.T) {
	t.Parallel()
	cfg := plainConfig()
	cfg.NumIOThreads = 1
	b := start(t, cfg)
	operator := dial(t, b.Addr("PLAINTEXT"))
	roundTrip[*kmsg.MetadataResponse](operator, autoCreateRequest("quiet"))
	for range 10 {
		dial(t, b.Addr("PLAINTEXT")).send(longPollRequest("quiet"))
	}
	testenv.Eventually(t, "all eleven are connected", func() bool { return len(listConnections(operator, nil, nil, nil).Connections) == 11 })
	for range 20 {
		if resp := roundTrip[*kmsg.MetadataResponse](operator, autoCreateRequest("quiet")); len(resp.Brokers) != 1 {
			t.Fatalf("Metadata = %+v", resp)
		}
	}
}

func TestConcurrentlyRequestedTopicIsCreatedOnce(t *testing.T) {
	t.Parallel()
	cfg := plainConfig()
	cfg.NumPartitions = 2
	b := start(t, cfg)
	var clients sync.WaitGroup
	ids := make([][16]byte, 16)
	for i := range ids {
		r := dial(t, b.Addr("PLAINTEXT"))
		clients.Go(func() {
			req := autoCreateRequest("wanted")
			req.Version = 12
			resp := roundTrip[*kmsg.MetadataResponse](r, req)
			if len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == 0 && len(resp.Topics[0].Partitions) == 2 {
				ids[i] = resp.Topics[0].TopicID
			}
		})
	}
	clients.Wait()
	for i, id := range ids {
		if id == [16]byte{} || id != ids[0] {
			t.Errorf("client %d was told topic id %x, the first %x", i, id, ids[0])
		}
	}
}
