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
		const (
			allowRead = "allow carol READ Topic:" + topic
			denyRead  = "deny carol READ Topic:" + topic
			denyWrite = "deny alice WRITE Topic:" + topic
		)
		s.Grant(ctx, allowRead)
		lagging := s.Broker(3)
		Eventually(func() bool { return lagging.HasRule(ctx, allowRead) }).
			WithContext(ctx).WithTimeout(timeout).
			Should(BeTrue(), "whether %s has the ACL %q", lagging.Name(), allowRead)

		By("adding and removing an ACL while the broker keeps up")
		var slowest time.Duration
		for range 20 {
			s.Broker(1).Grant(ctx, denyRead)
			start := time.Now()
			Eventually(func() bool { return lagging.HasRule(ctx, denyRead) }).
				WithContext(ctx).WithTimeout(timeout).WithPolling(time.Millisecond).
				Should(BeTrue(), "whether %s has the ACL %q", lagging.Name(), denyRead)
			slowest = max(slowest, time.Since(start))
			expectACLOnAllBrokers(ctx, s, denyRead)
			s.Broker(2).Revoke(ctx, denyRead)
			// Wait until every broker has applied the removal. Otherwise the next iteration could mistake the old ACL
			// for the new ACL.
			for _, b := range s.All() {
				Eventually(func() bool { return b.HasRule(ctx, denyRead) }).
					WithContext(ctx).WithTimeout(timeout).WithPolling(time.Millisecond).
					Should(BeFalse(), "whether %s still has the deleted ACL %q", b.Name(), denyRead)
			}
		}
		report.Attach(report.Figure{
			Name:  "slowest of 20 ACL changes to reach another broker",
			Value: float64(slowest.Microseconds()) / 1000,
			Unit:  "ms",
		})

		By("adding an ACL while the broker is frozen")
		thaw := lagging.Freeze(ctx)
		s.Broker(1).Grant(ctx, denyWrite)
		thaw()
		start := time.Now()
		Eventually(func() bool { return lagging.HasRule(ctx, denyWrite) }).
			WithContext(ctx).WithTimeout(timeout).WithPolling(time.Millisecond).
			Should(BeTrue(), "whether %s has the ACL %q", lagging.Name(), denyWrite)
		report.Attach(report.Figure{
			Name:  "time until the resumed broker has the ACL",
			Value: float64(time.Since(start).Microseconds()) / 1000,
			Unit:  "ms",
		})
		Expect(acceptingPartitions(ctx, s)).
			To(BeEmpty(), "partitions that accept a record from User:alice despite the ACL %q", denyWrite)

		By("removing the ACL")
		s.Revoke(ctx, denyWrite)
		for _, b := range s.All() {
			Eventually(func() bool { return b.HasRule(ctx, denyWrite) }).
				WithContext(ctx).WithTimeout(timeout).
				Should(BeFalse(), "whether %s still has the deleted ACL %q", b.Name(), denyWrite)
		}

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(4*time.Minute))
})

// acceptingPartitions produces one record as alice to each partition, and returns the partitions that accept it.
func acceptingPartitions(ctx context.Context, s *stage.Stage) []int32 {
	GinkgoHelper()
	producer := s.Client(clientNet, "10.1.0.40", "SASL_PLAINTEXT", "alice",
		append(failoverOptions(), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	defer producer.Close()
	var accepting []int32
	for i := range int32(partitions) {
		err := producer.ProduceSync(ctx, &kgo.Record{Partition: i, Value: []byte("refused")}).FirstErr()
		if err == nil {
			accepting = append(accepting, i)
		}
	}
	return accepting
}
