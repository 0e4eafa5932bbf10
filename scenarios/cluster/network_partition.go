package cluster

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("fences a broker that is partitioned from the engine, and lets it rejoin once it has caught up", Label(stage.Long), func(ctx SpecContext) {
		s := newCluster(ctx)
		load := startWorkload(ctx, s)

		By("partitioning broker 3 from the engine: it is no longer advertised and refuses new clients")
		partitioned := s.Broker(3)
		heal := partitioned.Cut(ctx, "engine")
		start := time.Now()
		Eventually(s.Broker(1).Faces).WithContext(ctx).WithTimeout(timeout).
			Should(Equal([]int32{1, 2}), "IDs of the brokers that broker 1 advertises")
		report.Attach(report.Figure{
			Name:  "time until the partitioned broker is no longer advertised",
			Value: time.Since(start).Seconds(),
			Unit:  "s",
		})
		// Knock connects and sends ApiVersions. Use a client listener, because a fenced broker keeps its inter-broker
		// listener open.
		Eventually(func() bool { return partitioned.Knock(ctx, clientNet, "SASL_PLAINTEXT") == nil }).
			WithContext(ctx).WithTimeout(timeout).
			Should(BeFalse(), "whether the partitioned broker serves a new client on SASL_PLAINTEXT")
		closes := partitioned.Closed(ctx)
		Expect(closes["fenced"]).To(BeNumerically(">", 0),
			"connections that broker 3 closed with the reason fenced (all reasons: %v)", closes)
		rule := createMarkerACL(ctx, s.Broker(1), "while-broker3-was-cut-off")

		By("ending the partition: it serves again and has the ACL that it missed")
		heal(ctx)
		start = time.Now()
		Eventually(s.Broker(1).Faces).WithContext(ctx).WithTimeout(timeout).
			Should(Equal([]int32{1, 2, 3}), "IDs of the brokers that broker 1 advertises")
		report.Attach(report.Figure{
			Name: "time until it is advertised after the partition ends", Value: time.Since(start).Seconds(), Unit: "s",
		})
		Eventually(func() error { return partitioned.Knock(ctx, clientNet, "SASL_PLAINTEXT") }).
			WithContext(ctx).WithTimeout(timeout).Should(Succeed(), "a new client of broker 3 on SASL_PLAINTEXT")
		expectACLOnAllBrokers(ctx, s, rule)

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(4*time.Minute))
})
