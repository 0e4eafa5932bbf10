package listing

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A listed connection", Label("listing"), func() {
	It("is removed when its SASL session expires, for 100 sessions at once, and other listeners are unaffected", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"), stage.Broker("connections.max.reauth.ms=2000"))
		busy := func(prefix, listener, user string, count int) fleet.Group {
			g := s.Group(prefix, listener, user, count)
			g.Behaviour = fleet.Metadata
			g.Every = 200 * time.Millisecond
			g.NoReauth = true
			return g
		}
		sessions := s.Fleet(ctx, busy("10.1.0.0/24", "SASL_PLAINTEXT", "alice", 50),
			busy("fd00:1::/64", "SASL_SSL", "bob", 50))
		clientsWithoutSASL := s.Fleet(ctx, busy("10.1.0.0/24", "SSL", "alice", 10))
		Expect(sessions.FirstError()).NotTo(HaveOccurred())

		By("the broker closes each SASL connection when its session expires")
		Eventually(sessions.UpCount).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeZero(), "SASL clients that are still connected with connections.max.reauth.ms=2000")
		for _, r := range sessions.Records() {
			client := suitekit.DescribeClient(&r)
			Expect(r.Outcome).To(BeElementOf(fleet.ClosedByBroker, fleet.Reset), "outcome of %s", client)
			Expect(r.Ended.Sub(r.Started)).To(BeNumerically(">=", 1500*time.Millisecond),
				"time for which %s was connected", client)
			Expect(r.Requests).To(BeNumerically(">", 3), "responses that %s got before its session expired", client)
		}

		By("only the clients without SASL are still listed")
		Eventually(func() []string { return differences(clientsWithoutSASL.Up(), s.Connections(ctx)) }).
			WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeEmpty(), "differences between the list and the clients without SASL")
		stage.AllUp(clientsWithoutSASL)
		expectClosed(ctx, s, "session_expired", 100)
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(stage.Within(time.Minute)))
})
