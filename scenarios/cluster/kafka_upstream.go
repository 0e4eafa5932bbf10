package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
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
		client := newAdminClient(s)
		for _, proxy := range client.SeedBrokers() {
			Eventually(admin.ACLs(proxy).Describe).WithContext(ctx).WithArguments(stage.Rule(earlierRule).Filter()).
				WithTimeout(timeout).ShouldNot(BeEmpty(), "the ACL %q on each proxy broker", earlierRule)
		}
		client.Close()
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

	It("advertises only the proxy brokers of live Kafka brokers during a rolling restart", func(ctx SpecContext) {
		s := newCluster(ctx, stage.BeforeKafka(), longSession())
		load := startWorkload(ctx, s)
		all := []int32{1, 2, 3}
		for i, id := range all {
			node := s.Part(fmt.Sprint("kafka", id))

			By("stopping " + node.Name)
			Expect(node.Stop(ctx)).To(Succeed())
			expectProxiesInUse(ctx, s, slices.Concat(all[:i], all[i+1:]))
			load.expectProgress(ctx)

			By("starting " + node.Name)
			Expect(node.Start(ctx)).To(Succeed())
			expectProxiesInUse(ctx, s, all)
			load.expectProgress(ctx)
		}

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(10*time.Minute))
})

// newAdminClient returns a super user's client. Its seeds also reach the brokers that are not advertised.
func newAdminClient(s *stage.Stage) *kgo.Client {
	GinkgoHelper()
	return s.Client(clientNet, "10.1.0.250", "SASL_PLAINTEXT", "admin")
}

// expectProxiesInUse waits until every proxy broker advertises exactly these brokers, they all list their groups, and
// their replicas are in sync.
func expectProxiesInUse(ctx context.Context, s *stage.Stage, ids []int32) {
	GinkgoHelper()
	client := newAdminClient(s)
	defer client.Close()
	Eventually(func(g Gomega) {
		for _, proxy := range client.SeedBrokers() {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, proxy)
			g.Expect(err).NotTo(HaveOccurred())
			var advertised []int32
			for _, b := range resp.Brokers {
				advertised = append(advertised, b.NodeID)
			}
			g.Expect(advertised).To(Equal(ids), "advertised brokers")
			g.Expect(resp.Topics).To(HaveEach(HaveField("Partitions", HaveEach(HaveField("ISR", ConsistOf(ids))))), "in-sync replicas")
		}
		g.Expect(kadm.NewClient(client).ListGroups(ctx)).To(HaveKey(groupPrefix+string(franzGo)), "listed groups")
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
}
