package limits

import (
	"context"
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Clients that connect and reset", Label("limits"), func() {
	It("leak no slot: 1,000 from one address, half of them during the handshake", func(ctx SpecContext) {
		f := newFixture(ctx, tlsLimitKey()+"=50", "max.connections.per.ip=60")
		monitor := f.monitorLimit(ctx, 50, tlsListeners()...)

		By("clients connect and reset, and the counts never become negative")
		silent, halfHello := f.Group(clientNet, ssl, stage.Nobody, 1), f.Group(clientNet, ssl, stage.Nobody, 1)
		silent.Behaviour, halfHello.Behaviour = fleet.Silent, fleet.HalfHello
		silent.Source = f.Network(clientNet).At("10.1.0.10")
		halfHello.Source = silent.Source
		storm := f.NewFleet()
		churnCtx, stop := context.WithCancel(ctx)
		defer stop()
		waitForChurn := suitekit.ChurnInBackground(churnCtx, storm, fleet.Churn{
			Plan: fleet.Plan{Groups: []fleet.Group{silent, halfHello}, Rate: 2000}, How: []fleet.How{fleet.RST},
		})
		var lowest connectionCounts
		hasMetrics := canCheckMetrics("the connection count metrics")
		Eventually(func() int {
			if hasMetrics {
				m := f.Metrics(ctx)
				lowest.total = min(lowest.total, int(m[totalSeries]))
				lowest.ssl = min(lowest.ssl, int(m[sslSeries]))
			}
			return storm.Stats().Connected
		}).WithContext(ctx).WithTimeout(timeout).Should(BeNumerically(">", stage.Scale(2000)),
			"TCP connections that the clients from 10.1.0.10 have opened")
		stop()
		waitForChurn()
		Expect(lowest).To(Equal(connectionCounts{}),
			"lowest values of the metrics ConnectionsCount (total) and SslConnectionsCount (ssl)")
		report.Attach(report.Figure{Name: "connections that were reset", Value: float64(storm.Stats().Connected)})

		By("no slot has leaked")
		disconnectAll(fleet.RST, storm)
		monitor.finish(ctx, "")
		f.expectNoClientsLeft(ctx)
		f.expectAllSlotsFree(ctx, f.Group(otherNet, ssl, "alice", 50))
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("before they are accepted leave no file descriptor and no CLOSE_WAIT socket", func(ctx SpecContext) {
		f := newFixture(ctx, tlsLimitKey()+"=5", "max.connections.per.ip=10")

		By("clients connect and disconnect while the broker is frozen")
		thaw := f.Freeze(ctx)
		for _, how := range []fleet.How{fleet.RST, fleet.FIN} {
			var groups []fleet.Group
			for _, listener := range []string{plain, ssl} {
				group := f.Group(clientNet, listener, stage.Nobody, 20)
				group.Behaviour = fleet.Silent
				group.Source = f.Network(clientNet).At("10.1.0.10")
				groups = append(groups, group)
			}
			unaccepted := f.Connect(ctx, groups...)
			disconnectAll(how, unaccepted)
		}
		Eventually(func() int64 { return f.Listener(ctx, ssl).Queue }).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically("==", 40), "connections in the accept queue of listener SSL")

		By("the broker resumes and closes all of their sockets")
		thaw()
		f.expectNoClientsLeft(ctx)
		Eventually(f.CloseWait).WithArguments(ctx).WithContext(ctx).WithTimeout(timeout).Should(BeZero(),
			"the broker's sockets in CLOSE_WAIT")

		By("no slot has leaked")
		f.expectAllSlotsFree(ctx, f.Group(otherNet, ssl, "alice", 5))
	}, SpecTimeout(stage.Within(time.Minute)))

	It("by the thousand do not keep other clients from being served or closed", Label(stage.Long), func(ctx SpecContext) {
		f := newFixture(ctx, tlsLimitKey()+"="+strconv.Itoa(stage.Scale(3000)), "socket.listen.backlog.size=4096",
			"connections.max.idle.ms=5000")
		steady := f.startSteadyClients(ctx, "steady clients'", ssl, "alice", 100)
		monitor := f.monitorLimit(ctx, stage.Scale(3000), tlsListeners()...)

		By("thousands of clients stop in the middle of a ClientHello")
		storm := f.Group(clientNet, ssl, stage.Nobody, stage.Scale(2500))
		storm.Behaviour = fleet.HalfHello
		stalled := f.Fleet(ctx, storm)
		Expect(stalled.FirstError()).NotTo(HaveOccurred())

		By("half of them disconnect, and the broker closes its side")
		begin := time.Now()
		disconnect(stalled, stalled.UpCount()/2, fleet.FIN)
		Eventually(f.CloseWait).WithArguments(ctx).WithContext(ctx).WithTimeout(timeout).Should(BeZero(),
			"the broker's sockets in CLOSE_WAIT")
		report.Attach(report.Figure{
			Name:  "time until no CLOSE_WAIT socket was left",
			Value: suitekit.Round(time.Since(begin).Seconds() * 1000),
			Unit:  "ms",
		})

		By("the rest reach the idle timeout, and the steady clients were served throughout")
		Eventually(stalled.UpCount).WithContext(ctx).WithTimeout(time.Minute).
			Should(BeZero(), "stalled clients that are still connected with connections.max.idle.ms=5000")
		steady.expectServed()
		monitor.finish(ctx, "")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, steady.fleet)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
