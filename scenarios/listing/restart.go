package listing

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The list of connections", Label("listing"), func() {
	It("and the kernel's count start from zero after the broker is killed", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		groups := []fleet.Group{
			s.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, 50), s.Group("fd00:1::/64", "SSL", "alice", 50),
			s.Group("10.1.0.0/24", "SASL_SSL", "bob", 50),
		}
		oldClients := s.Fleet(ctx, groups...)
		stage.AllUp(oldClients)

		By("killing and restarting the broker: the list is empty")
		Expect(s.Node().Kill(ctx)).To(Succeed())
		Eventually(oldClients.UpCount).WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeZero(), "clients that are still connected to the killed broker")
		Expect(s.Node().Start(ctx)).To(Succeed())
		Eventually(s.Ping).WithContext(ctx).WithTimeout(30 * time.Second).Should(Succeed())
		Expect(listedIDs(ctx, s)).To(BeEmpty(), "connections that the restarted broker lists")

		By("only new clients are listed and counted")
		newClients := s.Fleet(ctx, groups...)
		stage.AllUp(newClients)
		Expect(differences(newClients.Up(), s.Connections(ctx))).To(BeEmpty(),
			"differences between the list and the new clients")
		if s.KernelExact(ctx) {
			Expect(countDifferences(newClients.Up(), s.KernelByClient(ctx))).To(BeEmpty(),
				"differences between the kernel's counts and the new clients")
		}
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(stage.Within(time.Minute)))
})
