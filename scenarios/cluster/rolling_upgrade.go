package cluster

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("survives a rolling upgrade under load, and then accepts CIDR ACLs", func(ctx SpecContext) {
		const maxVersionKey, level = "supported.metadata.version.max", "4.3-IV0"
		s := newCluster(ctx, stage.Broker(maxVersionKey+"="+level, "metadata.version="+level))
		load := startWorkload(ctx, s)
		cidrRule := "allow carol READ Topic:" + topic + " from 10.1.0.0/24"

		By("restarting each broker with the newer version")
		for _, b := range s.All() {
			Expect(s.Upgrade(ctx, "4.4-IV1")).NotTo(Equal(stage.Refusal{}),
				"result of UpdateFeatures to 4.4-IV1 while %s runs the older version (an error expected)", b.Name())
			b.Rewrite(maxVersionKey, "") // removes the key from server.properties
			Expect(b.Node().Restart(ctx)).To(Succeed())
			Eventually(b.Ping).WithContext(ctx).WithTimeout(timeout).Should(Succeed(), "%s after its restart", b.Name())
			load.expectProgress(ctx)
		}

		By("CIDR ACLs are refused until metadata.version is upgraded")
		Expect(s.Create(ctx, stage.Rule(cidrRule))[0].Text).
			To(ContainSubstring("CIDR"), "error message of CreateAcls for %q at metadata.version %s", cidrRule, level)
		Eventually(func() stage.Refusal { return s.Upgrade(ctx, "4.4-IV1") }).WithContext(ctx).WithTimeout(timeout).
			Should(Equal(stage.Refusal{}), "result of UpdateFeatures to 4.4-IV1 once all brokers support it")
		s.Grant(ctx, cidrRule)
		expectACLOnAllBrokers(ctx, s, cidrRule)

		By("restarting each broker again, at the new metadata.version")
		for _, b := range s.All() {
			Expect(b.Node().Restart(ctx)).To(Succeed())
			Eventually(b.Ping).WithContext(ctx).WithTimeout(timeout).Should(Succeed(), "%s after its restart", b.Name())
			load.expectProgress(ctx)
		}
		expectACLOnAllBrokers(ctx, s, cidrRule)

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(5*time.Minute))

	It("refuses CIDR ACLs until its last broker supports them", Label(kip.CIDRACLs), func(ctx SpecContext) {
		const maxVersionKey, level = "supported.metadata.version.max", "4.3-IV0"
		const cidrRule = "allow carol READ Topic:" + topic + " from 10.1.0.0/24"
		s := newCluster(ctx, stage.Broker(maxVersionKey+"="+level, "metadata.version="+level))

		for _, b := range s.All() {
			By("the upgrade and the ACL are refused while " + b.Name() + " runs the older version")
			Expect(s.Upgrade(ctx, "4.4-IV1").Code).To(Equal(kerr.InvalidUpdateVersion.Code),
				"error code of UpdateFeatures to 4.4-IV1 (INVALID_UPDATE_VERSION expected)")
			Expect(s.Create(ctx, stage.Rule(cidrRule))[0].Code).To(Equal(kerr.UnsupportedVersion.Code),
				"error code of CreateAcls for %q (UNSUPPORTED_VERSION expected)", cidrRule)

			By("restarting " + b.Name() + " with the newer version")
			b.Rewrite(maxVersionKey, "")
			Expect(b.Node().Restart(ctx)).To(Succeed())
			Eventually(b.Ping).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
		}

		By("the upgrade and the ACL are accepted once all brokers run the newer version")
		Eventually(func() stage.Refusal { return s.Upgrade(ctx, "4.4-IV1") }).WithContext(ctx).WithTimeout(timeout).
			Should(Equal(stage.Refusal{}), "result of UpdateFeatures to 4.4-IV1 once all brokers support it")
		s.Grant(ctx, cidrRule)
		expectACLOnAllBrokers(ctx, s, cidrRule)
	}, SpecTimeout(2*time.Minute))
})
