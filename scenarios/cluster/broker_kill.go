package cluster

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("loses no records when a broker is killed, keeps serving, and lets the broker rejoin", func(ctx SpecContext) {
		s := newCluster(ctx)
		load := startWorkload(ctx, s)

		By("killing broker 2: the others stop advertising it and keep accepting records")
		killed := s.Broker(2)
		Expect(killed.Node().Kill(ctx)).To(Succeed())
		start := time.Now()
		Eventually(s.Broker(1).Faces).WithContext(ctx).WithTimeout(timeout).
			Should(Equal([]int32{1, 3}), "IDs of the brokers that broker 1 advertises")
		report.Attach(report.Figure{
			Name: "time until the killed broker is no longer advertised", Value: time.Since(start).Seconds(), Unit: "s",
		})
		acksBefore := load.ackCount()
		Eventually(load.ackCount).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically(">", acksBefore),
				"acknowledged records, compared with when broker 2 was no longer advertised")
		rule := createMarkerACL(ctx, s.Broker(3), "while-broker2-was-away")

		By("restarting it: it is advertised again and has the ACL that it missed")
		Expect(killed.Node().Start(ctx)).To(Succeed())
		start = time.Now()
		Eventually(s.Broker(1).Faces).WithContext(ctx).WithTimeout(timeout).
			Should(Equal([]int32{1, 2, 3}), "IDs of the brokers that broker 1 advertises")
		report.Attach(report.Figure{
			Name: "time until it is advertised after its restart", Value: time.Since(start).Seconds(), Unit: "s",
		})
		expectACLOnAllBrokers(ctx, s, rule)

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(4*time.Minute))
})
