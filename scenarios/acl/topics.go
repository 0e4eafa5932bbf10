package acl

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A missing topic", Label("acl"), func() {
	It("is auto-created or created by CreateTopics only with CREATE from the client's address", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Broker("auto.create.topics.enable=true"), stage.Subnet(net4))
		alice := from(ctx, s, net4, "alice", "10.1.8.0", "10.1.7.0")
		bob := from(ctx, s, net4, "bob", "10.1.7.0", "10.1.8.0")
		exists := func(topic string) int16 {
			GinkgoHelper()
			q := describe(topic)
			return q.code(s.Ask(ctx, q.request))
		}

		// suffix keeps the topics of two calls apart.
		check := func(aliceHost, bobHost, suffix string) {
			s.Grant(ctx, "allow alice DESCRIBE Topic:new*", "allow alice CREATE Topic:new* from "+aliceHost,
				"allow bob DESCRIBE Topic:new* from *", "allow bob CREATE Cluster from "+bobHost)
			By("auto-creation by Metadata, with CREATE from " + aliceHost + " and " + bobHost)
			Expect(alice.codes(ctx, metadata("secret", true))).To(Equal(map[string]int16{"10.1.8.0": kerr.TopicAuthorizationFailed.Code, "10.1.7.0": kerr.TopicAuthorizationFailed.Code}))
			Expect(exists("secret")).To(BeEquivalentTo(kerr.UnknownTopicOrPartition.Code), "a refused request creates nothing")
			Expect(alice.codes(ctx, metadata("new-1"+suffix, false))).To(Equal(map[string]int16{"10.1.8.0": kerr.UnknownTopicOrPartition.Code, "10.1.7.0": kerr.UnknownTopicOrPartition.Code}))
			codes := alice.codes(ctx, metadata("new-1"+suffix, true)) // first from where it is refused
			Expect(codes["10.1.8.0"]).To(BeEquivalentTo(kerr.TopicAuthorizationFailed.Code))
			Expect(refused(codes["10.1.7.0"])).To(BeFalse())
			Eventually(func() int16 { return exists("new-1" + suffix) }).WithContext(ctx).Should(BeZero())
			codes = bob.codes(ctx, metadata("new-2"+suffix, true))
			Expect(codes["10.1.7.0"]).To(BeEquivalentTo(kerr.TopicAuthorizationFailed.Code))
			Expect(refused(codes["10.1.8.0"])).To(BeFalse())

			By("CreateTopics")
			Expect(alice.codes(ctx, create("new-3"+suffix))).To(Equal(map[string]int16{"10.1.8.0": kerr.TopicAuthorizationFailed.Code, "10.1.7.0": fine}))
			Expect(alice.codes(ctx, create("other"+suffix))).To(Equal(map[string]int16{"10.1.8.0": kerr.TopicAuthorizationFailed.Code, "10.1.7.0": kerr.TopicAuthorizationFailed.Code}))
			Expect(bob.codes(ctx, create("other"+suffix))).To(Equal(map[string]int16{"10.1.7.0": kerr.TopicAuthorizationFailed.Code, "10.1.8.0": fine}))
			s.RevokeAll(ctx)
		}
		check("10.1.7.0", "10.1.8.0", "")
		if stage.Checks("CREATE from CIDR hosts", stage.Ranges) {
			check("10.1.7.0/24", "10.1.8.0/24", "-cidr")
		}
	}, SpecTimeout(stage.Within(time.Minute)))

	It("gets the same error as an existing topic for a client without DESCRIBE", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "there", 1)
		s.CreateTopic(ctx, "mine", 1)
		s.Grant(ctx, "allow alice DESCRIBE Topic:mine from 10.1.7.0", "allow alice DESCRIBE Topic:gone from 10.1.7.0")
		p := from(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")
		for _, q := range []question{describe("there"), describe("missing"), write("there"), write("missing"), read("there"), read("missing")} {
			Expect(p.codes(ctx, q)).To(Equal(map[string]int16{"10.1.7.0": kerr.TopicAuthorizationFailed.Code, "10.1.8.0": kerr.TopicAuthorizationFailed.Code}))
		}
		Expect(p.codes(ctx, describe("gone"))).To(Equal(map[string]int16{"10.1.7.0": kerr.UnknownTopicOrPartition.Code, "10.1.8.0": kerr.TopicAuthorizationFailed.Code}))
		all := kmsg.NewPtrMetadataRequest()
		all.Version = 9
		for id, want := range [][]string{{"mine"}, {}} {
			resp, err := p.fleet.Call(ctx, id, all)
			Expect(err).NotTo(HaveOccurred())
			names := []string{}
			for _, t := range resp.(*kmsg.MetadataResponse).Topics { //nolint:forcetypeassert // the answer to Metadata
				names = append(names, *t.Topic)
			}
			Expect(names).To(Equal(want), "all topics, from %s", p.addresses[id])
		}
	}, SpecTimeout(stage.Within(time.Minute)))
})

// create asks for a topic by name: CREATE on the cluster or the topic.
func create(topic string) question {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis = 5, 30_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = topic, 1, 1
	req.Topics = append(req.Topics, t)
	return question{req, answerOf(func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })}
}
