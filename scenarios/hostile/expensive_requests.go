package hostile

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Clients that send very expensive requests", Label("hostile"), func() {
	It("get a response or an error, and other clients are still served", Label(stage.Long), func(ctx SpecContext) {
		f := newFixture(ctx, "auto.create.topics.enable=false")
		f.CreateTopic(ctx, "big", 1)
		f.fillTopic(ctx, "big", 32)

		metadata := kmsg.NewPtrMetadataRequest()
		metadata.Version = 9
		for i := range 20_000 {
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = new(fmt.Sprintf("no-such-topic-%d", i))
			metadata.Topics = append(metadata.Topics, t)
		}

		createTopics := kmsg.NewPtrCreateTopicsRequest()
		createTopics.Version = 5
		createTopics.TimeoutMillis = 1000
		for i := range 100 {
			t := kmsg.NewCreateTopicsRequestTopic()
			t.Topic = fmt.Sprintf("huge-%d", i)
			t.NumPartitions = 0x7fffffff
			t.ReplicationFactor = 1
			createTopics.Topics = append(createTopics.Topics, t)
		}

		listOffsets := kmsg.NewPtrListOffsetsRequest()
		listOffsets.Version = 4
		listOffsets.ReplicaID = -1
		t := kmsg.NewListOffsetsRequestTopic()
		t.Topic = "big"
		for i := range int32(100_000) {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition = i
			p.Timestamp = -1 // the latest offset
			t.Partitions = append(t.Partitions, p)
		}
		listOffsets.Topics = append(listOffsets.Topics, t)

		describe := protocol.NewPtrDescribeConnectionsRequest()
		encodedDescribe := encodeRequest(describe)

		// The broker has two memory budgets of 128 MiB: one for responses that clients have not read, and one for
		// Fetches in progress. The Fetch budget counts double here, because the data of a Fetch in progress is in
		// memory twice.
		const unreadBudget = 3 * 128 * mebibyte

		f.runAttacks(ctx,
			attack{
				name:        "20,000 topics that do not exist",
				listener:    "PLAINTEXT",
				connections: stage.Scale(20),
				closeReason: "client_closed",
				run:         func(a *attackConn) error { return a.roundTrip(metadata) },
			},
			attack{
				name:        "100 topics of 2^31-1 partitions",
				listener:    "PLAINTEXT",
				connections: stage.Scale(20),
				closeReason: "client_closed",
				run:         func(a *attackConn) error { return a.roundTrip(createTopics) },
			},
			attack{
				name:        "offsets of 100,000 partitions",
				listener:    "PLAINTEXT",
				connections: stage.Scale(10),
				closeReason: "client_closed",
				run:         func(a *attackConn) error { return a.roundTrip(listOffsets) },
			},
			attack{
				name:         "a Fetch of 2 GiB, never read",
				listener:     "PLAINTEXT",
				connections:  stage.Scale(50),
				closeReason:  "client_reset",
				leavesUnread: true,
				extraGrowth:  unreadBudget,
				holdFor:      time.Second,
				run:          send(encodeRequest(hugeFetchRequest("big"))),
			},
			attack{
				name:         "a Fetch of 2 GiB, never read, inside TLS",
				listener:     "SSL",
				connections:  stage.Scale(50),
				closeReason:  "client_reset",
				leavesUnread: true,
				extraGrowth:  unreadBudget,
				holdFor:      time.Second,
				run:          overTLS(send(encodeRequest(hugeFetchRequest("big")))),
			},
			attack{
				name:         "10,000 requests at once, responses never read",
				listener:     "PLAINTEXT",
				connections:  stage.Scale(50),
				closeReason:  "client_reset",
				leavesUnread: true,
				holdFor:      time.Second,
				run:          sendWithoutReading(bytes.Repeat(encodeRequest(kmsg.NewPtrMetadataRequest()), 10_000)),
			},
			attack{
				name:         "1,000 connection listings, responses never read",
				skipOnKafka:  "Kafka has no such request",
				listener:     "PLAINTEXT",
				connections:  stage.Scale(20),
				closeReason:  "client_reset",
				leavesUnread: true,
				holdFor:      time.Second,
				run:          sendWithoutReading(bytes.Repeat(encodedDescribe, 1000)),
			},
			attack{
				name:        "responses read byte by byte",
				listener:    "PLAINTEXT",
				connections: stage.Scale(50),
				closeReason: "client_reset",
				extraGrowth: unreadBudget,
				run: func(a *attackConn) error {
					if _, err := a.Write(encodeRequest(hugeFetchRequest("big"))); err != nil {
						return err
					}
					oneByte := make([]byte, 1)
					for range 1000 {
						if _, err := a.Read(oneByte); err != nil {
							return err
						}
					}
					return nil
				},
			},
		)
	}, SpecTimeout(stage.Within(4*time.Minute)))
})

// hugeFetchRequest returns a Fetch for up to 2 GiB of a topic's first partition.
func hugeFetchRequest(topic string) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 11
	req.MaxWaitMillis = 100
	req.MinBytes = 1
	req.MaxBytes = 0x7fffffff
	req.ReplicaID = -1 // a consumer, not a follower
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 0x7fffffff
	t := kmsg.NewFetchRequestTopic()
	t.Topic = topic
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}

// sendWithoutReading returns an attack step that writes as much of b as it can in one second, and reads nothing.
func sendWithoutReading(b []byte) func(*attackConn) error {
	return func(a *attackConn) error {
		if err := a.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
			return err
		}
		_, _ = a.Write(b) // a timeout is expected if the broker stops reading
		return nil
	}
}

// fillTopic produces the given number of MiB of random, uncompressed records to a topic.
func (f *fixture) fillTopic(ctx SpecContext, topic string, mebibytes int) {
	GinkgoHelper()
	network := f.Network(goodNet)
	client, err := kgo.NewClient(kgo.SeedBrokers("broker:9092"), kgo.Dialer(network.Dialer(network.Addr(250))),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	Expect(err).NotTo(HaveOccurred())
	defer client.Close()
	value := make([]byte, mebibyte/2)
	source := rand.NewChaCha8([32]byte{})
	for range 2 * mebibytes {
		_, _ = source.Read(value) // reading from ChaCha8 never fails
		Expect(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: slices.Clone(value)}).FirstErr()).To(Succeed())
	}
}
