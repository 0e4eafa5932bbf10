package quotas

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// A connection is muted while the broker does not read from it because of throttling. This spec cannot run against
// Apache Kafka, which notices that such a connection has closed only when its throttle time ends.
var _ = Describe("A muted connection", Label("quotas"), stage.Needs(stage.Listing), func() {
	It("stays listed, and frees its slot as soon as its client closes", Label(kip.Beyond(kip.Listing)), func(ctx SpecContext) {
		count := stage.Scale(50)
		f := newFixture(ctx, 2)
		f.setQuota(ctx, produceQuota, 1) // At one byte per second, a single record mutes its connection for hours.

		By("two groups of producers exceed the quota and are muted")
		for _, name := range []string{"closing", "resetting"} {
			f.connect(ctx, clientGroup{
				name: name, user: limitedUser, count: count,
				behaviour: fleet.Produce, requestInterval: 100 * time.Millisecond, recordSize: 10_000,
			})
			f.waitForCount(ctx, name, fleet.CountThrottled, count)
		}
		Expect(f.Connections(ctx)).To(HaveLen(2*count), "listed connections of the muted producers")
		Expect(f.Reconcile(ctx)).To(stage.BeExplained())

		By("one group closes its connections, and the other resets them")
		Expect(f.clients.Disconnect("closing", fleet.FIN)).To(Succeed())
		Expect(f.clients.Disconnect("resetting", fleet.RST)).To(Succeed())
		Eventually(ctx, func() int { return len(f.Connections(ctx)) }).WithTimeout(timeout).WithPolling(pollInterval).
			Should(BeZero(), "listed connections")
		Eventually(ctx, f.Held).WithTimeout(timeout).WithPolling(pollInterval).Should(BeEmpty(),
			"connection slots that the broker still holds")
		Expect(f.CloseWait(ctx)).To(BeZero(), "the broker's sockets in CLOSE_WAIT")
		Expect(f.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(3*time.Minute))
})
