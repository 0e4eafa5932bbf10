package listing

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A listed connection", Label("listing"), func() {
	closeNames := map[fleet.How]string{fleet.FIN: "FIN", fleet.RST: "reset"}
	for _, how := range []fleet.How{fleet.FIN, fleet.RST} {
		It("is removed when its client disconnects with a "+closeNames[how], func(ctx SpecContext) {
			s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
			var groups []fleet.Group
			for i, listener := range []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
				user := []string{stage.Nobody, "alice", "alice", "bob"}[i]
				groups = append(groups, s.Group("10.1.0.0/24", listener, user, 10),
					s.Group("fd00:1::/64", listener, user, 10))
			}
			clients := s.Fleet(ctx, groups...)
			stage.AllUp(clients)

			By("half of the clients disconnect")
			n, err := clients.CloseWhere(func(r fleet.Record) bool { return r.Index%2 == 0 }, how)
			Expect(err).NotTo(HaveOccurred())
			Expect(n).To(Equal(40), "clients that were still connected for the spec to disconnect")
			Eventually(func() []string { return differences(clients.Up(), s.Connections(ctx)) }).
				WithContext(ctx).WithTimeout(20*time.Second).
				Should(BeEmpty(), "differences between the list and the connected clients")
			Expect(clients.Up()).To(HaveLen(40), "clients that are still connected")

			By("the other half disconnect")
			_, err = clients.CloseWhere(nil, how)
			Expect(err).NotTo(HaveOccurred())
			Eventually(listedIDs).WithContext(ctx).WithArguments(ctx, s).WithTimeout(20*time.Second).
				Should(BeEmpty(), "connections that are still listed")
			if s.KernelExact(ctx) {
				Eventually(s.KernelByClient).WithArguments(ctx).WithContext(ctx).WithTimeout(20*time.Second).Should(BeEmpty(),
					"established connections per client address that the kernel still counts")
			}
			Expect(s.Reconcile(ctx)).To(stage.BeExplained())
		}, SpecTimeout(stage.Within(2*time.Minute)))
	}
})
