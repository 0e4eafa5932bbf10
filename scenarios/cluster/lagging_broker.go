package cluster

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("enforces a new DENY ACL on a lagging broker as soon as that broker catches up", Label(stage.Long), func(ctx SpecContext) {
		s := newCluster(ctx, longSession())
		load := startWorkload(ctx, s)
		s.Grant(ctx, "allow carol READ Topic:"+topic)
		lagging := s.Broker(3)
		Eventually(func() bool { return lagging.HasRule(ctx, "allow carol READ Topic:"+topic) }).
			WithContext(ctx).WithTimeout(timeout).Should(BeTrue())

		By("adding and removing an ACL while the broker keeps up")
		var slowest time.Duration
		for range 20 {
			s.Broker(1).Grant(ctx, "deny carol READ Topic:"+topic)
			start := time.Now()
			Eventually(func() bool { return lagging.HasRule(ctx, "deny carol READ Topic:"+topic) }).
				WithContext(ctx).WithTimeout(timeout).WithPolling(time.Millisecond).Should(BeTrue())
			slowest = max(slowest, time.Since(start))
			expectACLOnAllBrokers(ctx, s, "deny carol READ Topic:"+topic)
			s.Broker(2).Revoke(ctx, "deny carol READ Topic:"+topic)
			// Wait until every broker has applied the removal. Otherwise the next iteration could mistake the old ACL
			// for the new ACL.
			for _, b := range s.All() {
				Eventually(func() bool { return b.HasRule(ctx, "deny carol READ Topic:"+topic) }).
					WithContext(ctx).WithTimeout(timeout).WithPolling(time.Millisecond).Should(BeFalse())
			}
		}
		report.Attach(report.Figure{
			Name:  "slowest of 20 ACL changes to reach another broker",
			Value: float64(slowest.Microseconds()) / 1000,
			Unit:  "ms",
		})

		By("adding an ACL while the broker is frozen")
		thaw := lagging.Freeze(ctx)
		s.Broker(1).Grant(ctx, "deny alice WRITE Topic:"+topic)
		thaw()
		start := time.Now()
		Eventually(func() bool { return lagging.HasRule(ctx, "deny alice WRITE Topic:"+topic) }).
			WithContext(ctx).WithTimeout(timeout).WithPolling(time.Millisecond).Should(BeTrue())
		report.Attach(report.Figure{
			Name:  "time until the resumed broker has the ACL",
			Value: float64(time.Since(start).Microseconds()) / 1000,
			Unit:  "ms",
		})
		Expect(allPartitionsRefuse(ctx, s)).To(BeTrue(), "Produce must fail after the DENY ACL")

		By("removing the ACL")
		s.Revoke(ctx, "deny alice WRITE Topic:"+topic)
		for _, b := range s.All() {
			Eventually(func() bool { return b.HasRule(ctx, "deny alice WRITE Topic:"+topic) }).
				WithContext(ctx).WithTimeout(timeout).Should(BeFalse())
		}

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(4*time.Minute))
})

// allPartitionsRefuse produces one record as alice to each partition, and reports whether every attempt fails.
func allPartitionsRefuse(ctx context.Context, s *stage.Stage) bool {
	GinkgoHelper()
	producer := s.Client(clientNet, "10.1.0.40", "SASL_PLAINTEXT", "alice",
		append(failoverOptions(), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	defer producer.Close()
	allFailed := true
	for i := range int32(partitions) {
		err := producer.ProduceSync(ctx, &kgo.Record{Partition: i, Value: []byte("refused")}).FirstErr()
		allFailed = allFailed && err != nil
	}
	return allFailed
}
