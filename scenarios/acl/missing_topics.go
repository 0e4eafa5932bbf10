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
		alice := connectFrom(ctx, s, net4, "alice", "10.1.8.0", "10.1.7.0")
		bob := connectFrom(ctx, s, net4, "bob", "10.1.7.0", "10.1.8.0")
		// metadataCode returns the topic's error code in a Metadata response to the stage's admin client.
		metadataCode := func(topic string) int16 {
			GinkgoHelper()
			p := describeTopicProbe(topic)
			return p.errorCode(s.Ask(ctx, p.request))
		}

		// checkCreation allows alice and bob to create topics from the given ACL hosts, and checks who can create which
		// topics. topicSuffix gives each call its own topic names, because the topics of an earlier call still exist.
		checkCreation := func(aliceHost, bobHost, topicSuffix string) {
			s.Grant(ctx, "allow alice DESCRIBE Topic:new*", "allow alice CREATE Topic:new* from "+aliceHost,
				"allow bob DESCRIBE Topic:new* from *", "allow bob CREATE Cluster from "+bobHost)

			By("auto-creation by Metadata, with CREATE from " + aliceHost + " and " + bobHost)
			Expect(alice.errorCodes(ctx, metadataProbe("secret", true))).To(Equal(map[string]int16{
				"10.1.8.0": kerr.TopicAuthorizationFailed.Code, "10.1.7.0": kerr.TopicAuthorizationFailed.Code,
			}))
			Expect(metadataCode("secret")).To(BeEquivalentTo(kerr.UnknownTopicOrPartition.Code),
				"a refused request creates nothing")
			Expect(alice.errorCodes(ctx, metadataProbe("new-1"+topicSuffix, false))).To(Equal(map[string]int16{
				"10.1.8.0": kerr.UnknownTopicOrPartition.Code, "10.1.7.0": kerr.UnknownTopicOrPartition.Code,
			}))
			// alice's denied address sends first, so its request arrives while the topic does not exist yet.
			codes := alice.errorCodes(ctx, metadataProbe("new-1"+topicSuffix, true))
			Expect(codes["10.1.8.0"]).To(BeEquivalentTo(kerr.TopicAuthorizationFailed.Code))
			Expect(isDenied(codes["10.1.7.0"])).To(BeFalse())
			Eventually(func() int16 { return metadataCode("new-1" + topicSuffix) }).WithContext(ctx).Should(BeZero())
			codes = bob.errorCodes(ctx, metadataProbe("new-2"+topicSuffix, true))
			Expect(codes["10.1.7.0"]).To(BeEquivalentTo(kerr.TopicAuthorizationFailed.Code))
			Expect(isDenied(codes["10.1.8.0"])).To(BeFalse())

			By("CreateTopics")
			Expect(alice.errorCodes(ctx, createTopicProbe("new-3"+topicSuffix))).
				To(Equal(map[string]int16{"10.1.8.0": kerr.TopicAuthorizationFailed.Code, "10.1.7.0": noError}))
			Expect(alice.errorCodes(ctx, createTopicProbe("other"+topicSuffix))).To(Equal(map[string]int16{
				"10.1.8.0": kerr.TopicAuthorizationFailed.Code, "10.1.7.0": kerr.TopicAuthorizationFailed.Code,
			}))
			Expect(bob.errorCodes(ctx, createTopicProbe("other"+topicSuffix))).
				To(Equal(map[string]int16{"10.1.7.0": kerr.TopicAuthorizationFailed.Code, "10.1.8.0": noError}))
			s.RevokeAll(ctx)
		}

		checkCreation("10.1.7.0", "10.1.8.0", "")
		if stage.Checks("CREATE from CIDR hosts", stage.Ranges) {
			checkCreation("10.1.7.0/24", "10.1.8.0/24", "-cidr")
		}
	}, SpecTimeout(stage.Within(time.Minute)))

	It("gets the same error as an existing topic for a client without DESCRIBE", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "there", 1)
		s.CreateTopic(ctx, "mine", 1)
		s.Grant(ctx, "allow alice DESCRIBE Topic:mine from 10.1.7.0", "allow alice DESCRIBE Topic:gone from 10.1.7.0")
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")

		By("existing and missing topics get the same error")
		for _, p := range []probe{
			describeTopicProbe("there"), describeTopicProbe("missing"),
			produceProbe("there"), produceProbe("missing"),
			fetchProbe("there"), fetchProbe("missing"),
		} {
			Expect(alice.errorCodes(ctx, p)).To(Equal(map[string]int16{
				"10.1.7.0": kerr.TopicAuthorizationFailed.Code, "10.1.8.0": kerr.TopicAuthorizationFailed.Code,
			}))
		}

		By("only a client with DESCRIBE learns that a topic is missing")
		Expect(alice.errorCodes(ctx, describeTopicProbe("gone"))).To(Equal(map[string]int16{
			"10.1.7.0": kerr.UnknownTopicOrPartition.Code, "10.1.8.0": kerr.TopicAuthorizationFailed.Code,
		}))

		By("a request for all topics returns only those with DESCRIBE")
		allTopicsRequest := kmsg.NewPtrMetadataRequest()
		allTopicsRequest.Version = 9
		// Client 0 is at the allowed address 10.1.7.0, and client 1 is at 10.1.8.0.
		for id, want := range [][]string{{"mine"}, {}} {
			resp, err := alice.fleet.Call(ctx, id, allTopicsRequest)
			Expect(err).NotTo(HaveOccurred())
			names := []string{}
			for _, t := range resp.(*kmsg.MetadataResponse).Topics { //nolint:forcetypeassert // the response type matches the request
				names = append(names, *t.Topic)
			}
			Expect(names).To(Equal(want), "all topics, from %s", alice.addresses[id])
		}
	}, SpecTimeout(stage.Within(time.Minute)))
})

// createTopicProbe returns a probe that creates a topic. The request needs CREATE on the cluster or on the topic.
func createTopicProbe(topic string) probe {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 5
	req.TimeoutMillis = 30_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = topic
	t.NumPartitions = 1
	t.ReplicationFactor = 1
	req.Topics = append(req.Topics, t)
	return probe{req, typedCode(func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })}
}
