package acl

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A consumer group", Label("acl"), func() {
	It("with the classic protocol admits members only from an allowed host, and they consume with READ", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow alice READ Topic:orders", "allow alice READ Group:billing from 10.1.7.0",
			"allow bob WRITE Topic:orders from *")
		producer := s.Client(net4, "10.1.9.9", "SASL_PLAINTEXT", "bob", kgo.DefaultProduceTopic("orders"))
		Expect(producer.ProduceSync(ctx, kgo.StringRecord("a")).FirstErr()).NotTo(HaveOccurred())

		By("a consumer on the allowed host reads and commits")
		consumer := s.Client(net4, "10.1.7.0",
			"SASL_PLAINTEXT", "alice", kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
		Expect(pollFirstValue(ctx, consumer)).To(Equal("a"), "value of the first record that User:alice consumed")
		Expect(consumer.CommitUncommittedOffsets(ctx)).To(Succeed())

		By("group requests are denied from another host, and for another group")
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")
		onlyFirstHostGets := func(code int16) map[string]int16 {
			return map[string]int16{"10.1.7.0": code, "10.1.8.0": kerr.GroupAuthorizationFailed.Code}
		}
		alice.expectAllowed(ctx, "READ on group billing from 10.1.7.0", joinGroupProbe("billing"), "10.1.7.0")
		alice.expectCodes(ctx, heartbeatProbe("billing"), onlyFirstHostGets(kerr.UnknownMemberID.Code))
		alice.expectCodes(ctx, offsetFetchProbe("billing"), onlyFirstHostGets(noError))
		alice.expectCodes(ctx, describeGroupProbe("billing"), onlyFirstHostGets(noError))
		alice.expectCodes(ctx, joinGroupProbe("other"), map[string]int16{
			"10.1.7.0": kerr.GroupAuthorizationFailed.Code, "10.1.8.0": kerr.GroupAuthorizationFailed.Code,
		})
	}, SpecTimeout(stage.Within(time.Minute)))

	It("with the consumer protocol admits members only from an allowed host, and only for topics that they may describe", func(ctx SpecContext) {
		options := []stage.Option{stage.Authorizer(), stage.Subnet(net4)}
		if isEarlyAccess() {
			options = append(options, stage.Broker("group.coordinator.rebalance.protocols=classic,consumer"))
		}
		s := stage.New(ctx, options...)
		s.CreateTopic(ctx, "orders", 1)
		s.CreateTopic(ctx, "secret", 1)
		s.Grant(ctx, "allow alice READ Topic:orders", "allow alice READ Group:billing from 10.1.7.0")
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")

		By("joining from the allowed host and from another")
		alice.expectCodes(ctx, consumerHeartbeatProbe("billing", "orders"),
			map[string]int16{"10.1.7.0": noError, "10.1.8.0": kerr.GroupAuthorizationFailed.Code})
		if isEarlyAccess() {
			report.Attach(report.Unchecked("DESCRIBE on subscribed topics: " + stage.Target().Title() +
				" has only an early-access consumer protocol (KIP-848)"))
			return
		}

		By("subscribing to a topic without DESCRIBE")
		alice.expectCodes(ctx, consumerHeartbeatProbe("billing", "secret"), map[string]int16{
			"10.1.7.0": kerr.TopicAuthorizationFailed.Code, "10.1.8.0": kerr.GroupAuthorizationFailed.Code,
		})
	}, SpecTimeout(stage.Within(time.Minute)))
})

// pollFirstValue polls the client once and returns the value of the first record. It fails the spec if the poll returns
// an error or no records.
func pollFirstValue(ctx context.Context, c *kgo.Client) string {
	GinkgoHelper()
	fetches := c.PollFetches(ctx)
	Expect(fetches.Err()).NotTo(HaveOccurred())
	Expect(fetches.NumRecords()).To(BeNumerically(">", 0), "records in the consumer's first poll")
	return string(fetches.Records()[0].Value)
}

// heartbeatProbe returns a probe that sends a Heartbeat for a member that the group does not have. The request needs
// READ on the group.
func heartbeatProbe(group string) probe {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Version = 4
	req.Group = group
	req.MemberID = "nobody"
	req.Generation = 1
	return newProbe("Heartbeat for group "+group, req, func(r *kmsg.HeartbeatResponse) int16 {
		return r.ErrorCode
	})
}

// offsetFetchProbe returns a probe that fetches all of a group's committed offsets. The request needs DESCRIBE on the
// group.
func offsetFetchProbe(group string) probe {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version = 7
	req.Group = group
	return newProbe("OffsetFetch for group "+group, req, func(r *kmsg.OffsetFetchResponse) int16 {
		return r.ErrorCode
	})
}

// consumerHeartbeatProbe returns a probe that joins a group with the consumer protocol (KIP-848) and subscribes to a
// topic. The request needs READ on the group and, except on Kafka 3, DESCRIBE on the topic.
func consumerHeartbeatProbe(group, topic string) probe {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version = 1
	req.Group = group
	req.MemberID = "WBfmLrZlQOGZ9cC6TQSQrg"
	req.RebalanceTimeoutMillis = 10_000
	if isEarlyAccess() {
		req.Version, req.MemberID = 0, "" // In version 0, the broker assigns the member ID.
	}
	req.SubscribedTopicNames = []string{topic}
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	name := "ConsumerGroupHeartbeat for group " + group + " and topic " + topic
	return newProbe(name, req, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
}

// isEarlyAccess reports whether the target is Kafka 3, where the consumer protocol is off by default and has only
// version 0. Kafka 3.9.1 also admits a member that subscribes to a topic without DESCRIBE.
func isEarlyAccess() bool {
	return stage.Target().IsKafka() && kafkahome.Before(stage.Target().Kafka, 4, 0)
}
