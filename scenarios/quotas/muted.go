package quotas

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Apache Kafka notices the close of a muted connection only when its throttle time ends.
var _ = Describe("A muted connection", Label("quotas"), stage.Needs(stage.Listing), func() {
	It("stays listed, and frees its slot as soon as its client closes", func(ctx SpecContext) {
		count := stage.Scale(50)
		t := newTenants(ctx, 2)
		t.setQuota(ctx, produceQuota, 1) // one record mutes a connection for hours
		for _, name := range []string{"closing", "resetting"} {
			t.start(ctx, load{name, limited, count, fleet.Produce, 100 * time.Millisecond, 10_000})
			t.await(ctx, name, fleet.CountThrottled, count)
		}
		Expect(t.Connections(ctx)).To(HaveLen(2 * count))
		Expect(t.Reconcile(ctx)).To(stage.BeExplained())

		Expect(t.clients.Disconnect("closing", fleet.FIN)).To(Succeed())
		Expect(t.clients.Disconnect("resetting", fleet.RST)).To(Succeed())
		Eventually(ctx, t.Connections).WithTimeout(timeout).WithPolling(poll).Should(BeEmpty())
		Eventually(ctx, t.Held).WithTimeout(timeout).WithPolling(poll).Should(BeEmpty())
		Expect(t.CloseWait(ctx)).To(BeZero())
		Expect(t.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(3*time.Minute))
})
