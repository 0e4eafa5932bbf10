package limits

import (
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A broker that restarts", Label("limits"), func() {
	It("serves all clients that reconnect at once, with fewer overflows at a larger backlog", Label(stage.Long), func(ctx SpecContext) {
		count := stage.Scale(2000)
		table := report.Table{
			Name: "All clients reconnect while the broker does not accept yet",
			Columns: []string{
				"socket.listen.backlog.size", "clients", "ListenOverflows", "ListenDrops", "sk_drops", "ready p50, ms",
				"p99, ms", "max, ms",
			},
		}
		var overflows []int64
		for _, backlog := range []int{50, 4096} {
			By("clients connect to a broker with socket.listen.backlog.size=" + strconv.Itoa(backlog))
			limit := count + 100
			f := newFixture(ctx, "socket.listen.backlog.size="+strconv.Itoa(backlog),
				"max.connections="+strconv.Itoa(limit))
			group := f.Group(clientNet, plain, stage.Nobody, count)
			oldClients := f.Connect(ctx, group)

			By("killing and restarting the broker")
			Expect(f.Node().Kill(ctx)).To(Succeed())
			Eventually(oldClients.UpCount).WithContext(ctx).WithTimeout(timeout).
				Should(BeZero(), "clients that are still connected to the killed broker")
			Expect(f.Node().Start(ctx)).To(Succeed())
			Eventually(f.Ping).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
			monitor := f.monitorLimit(ctx, limit, plain)

			By("all clients reconnect while the broker is frozen")
			overflowsBefore, dropsBefore := f.Overflows(ctx)
			// The freeze imitates a broker that has restarted but is too busy to accept connections.
			thaw := f.Freeze(ctx)
			reconnecting := f.connectInBackground(ctx, fleet.Plan{Groups: []fleet.Group{group}})
			Eventually(func() int { return reconnecting.Stats().Begun }).WithContext(ctx).WithTimeout(timeout).
				Should(Equal(count), "clients that have started to reconnect")
			Eventually(func() bool {
				overflowsNow, _ := f.Overflows(ctx)
				return overflowsNow > overflowsBefore || reconnecting.Stats().Connected == count
			}).WithContext(ctx).WithTimeout(timeout).Should(BeTrue(),
				"whether the accept queue (backlog %d) has overflowed or holds all %d clients", backlog, count)

			By("the broker resumes and serves them all")
			thaw()
			Eventually(reconnecting.UpCount).WithContext(ctx).WithTimeout(time.Minute).
				Should(Equal(count), "clients that have reconnected with socket.listen.backlog.size=%d", backlog)
			overflowsAfter, dropsAfter := f.Overflows(ctx)
			overflows = append(overflows, overflowsAfter-overflowsBefore)
			readyLatency := reconnecting.Latencies()[fleet.ReadyLatency]
			table.Rows = append(table.Rows, []string{
				strconv.Itoa(backlog), strconv.Itoa(count), strconv.FormatInt(overflowsAfter-overflowsBefore, 10),
				strconv.FormatInt(dropsAfter-dropsBefore, 10),
				strconv.FormatInt(f.Listener(ctx, plain).Drops, 10),
				suitekit.FormatMillis(readyLatency.ValueAtQuantile(50)),
				suitekit.FormatMillis(readyLatency.ValueAtQuantile(99)),
				suitekit.FormatMillis(readyLatency.Max()),
			})

			monitor.finish(ctx, "backlog "+strconv.Itoa(backlog))

			By("disconnecting all clients")
			disconnectAll(fleet.FIN, reconnecting)
			f.expectNoClientsLeft(ctx)
		}

		By("comparing the overflows of the two backlogs")
		report.Attach(table)
		if count > 200 { // Fewer clients may not overflow even the small backlog.
			Expect(overflows[0]).To(BeNumerically(">", 0),
				"accept queue overflows (ListenOverflows) with socket.listen.backlog.size=50")
			Expect(overflows[1]).To(BeNumerically("<", overflows[0]),
				"accept queue overflows (ListenOverflows) with socket.listen.backlog.size=4096, compared with 50")
		} else {
			report.Attach(report.Unchecked("overflows: too few clients at this scale"))
		}
	}, SpecTimeout(stage.Within(4*time.Minute)))
})
