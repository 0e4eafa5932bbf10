package cluster

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster in front of Apache Kafka", Label("cluster", stage.Long), stage.Needs(stage.Faces), func() {
	It("loses and duplicates no record when a Kafka broker is killed, and then a proxy broker", func(ctx SpecContext) {
		// The session timeout must be longer than Kafka takes to elect a leader, or the proxy brokers may be fenced
		// meanwhile.
		s := newCluster(ctx, stage.BeforeKafka(), stage.Broker("broker.session.timeout.ms=30000"))
		load := startWorkload(ctx, s)
		earlierRule := createMarkerACL(ctx, s.Broker(1), "before-the-kill")

		By("killing and restarting a Kafka broker")
		node := s.Part("kafka2")
		Expect(node.Kill(ctx)).To(Succeed())
		start := time.Now()
		// Progress resumes when the killed broker's partitions have new leaders, which clients reach through the proxy
		// brokers.
		load.expectProgress(ctx)
		report.Attach(report.Figure{
			Name:  "time until all partitions accept records after the kill",
			Value: time.Since(start).Seconds(),
			Unit:  "s",
		})
		expectACLOnAllBrokers(ctx, s, earlierRule)
		Expect(node.Start(ctx)).To(Succeed())
		load.expectProgress(ctx)

		By("killing a proxy broker, creating an ACL, and restarting the broker")
		Expect(s.Broker(3).Node().Kill(ctx)).To(Succeed())
		laterRule := createMarkerACL(ctx, s.Broker(1), "while-broker3-was-away")
		Expect(s.Broker(3).Node().Start(ctx)).To(Succeed())
		expectACLOnAllBrokers(ctx, s, laterRule)

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(10*time.Minute))
})
