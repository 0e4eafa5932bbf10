package limits

import (
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("2,000 clients whose network is gone", Label("limits"), func() {
	It("hold their slots and stay listed until the idle timeout; then others are admitted, and counts are exact", Label(stage.Long), func(ctx SpecContext) {
		count := stage.Scale(2000)
		f := newFixture(ctx, tlsLimitKey()+"="+strconv.Itoa(count), "connections.max.idle.ms=6000",
			"socket.listen.backlog.size=4096")
		monitor := f.monitorLimit(ctx, count, tlsListeners()...)

		By("clients fill the limit, and then their network goes down")
		// Most clients connect to the TLS port and send nothing, which saves the cost of 2,000 handshakes. Only ten
		// clients complete a handshake.
		silent := f.Group(clientNet, ssl, stage.Nobody, count-10)
		silent.Behaviour = fleet.Silent
		vanished := f.Connect(ctx, silent, f.Group(clientNet, ssl, "alice", 10))
		f.CutOff(ctx, clientNet)
		f.expectCounts(ctx, connectionCounts{total: count, ssl: count})
		if suitekit.ChecksListExtension("the connect times of vanished clients") {
			rows := f.Describe(ctx, admin.DescribeFilter{})
			Expect(rows).To(HaveLen(count), "connections that DescribeConnections returns")
			for i := range rows {
				Expect(rows[i].ConnectedSince).To(BeNumerically(">", 0),
					"ConnectedSince of the connection %s", rows[i].ConnectionID)
			}
		}

		By("other clients are admitted after the idle timeout")
		begin := time.Now()
		newClients := f.connectInBackground(ctx, fleet.Plan{Groups: []fleet.Group{f.Group(otherNet, ssl, "bob", 50)}})
		Eventually(newClients.UpCount).WithContext(ctx).WithTimeout(time.Minute).
			Should(Equal(50), describeConnected(newClients))
		report.Attach(report.Figure{
			Name:  "time until other clients had their slots",
			Value: suitekit.Round(time.Since(begin).Seconds()),
			Unit:  "s",
			Note:  "connections.max.idle.ms is 6 s",
		})
		f.expectClosed(ctx, "idle", BeNumerically(">=", count))
		monitor.finish(ctx, "")

		By("disconnecting all clients")
		disconnectAll(fleet.Vanish, vanished)
		disconnectAll(fleet.FIN, newClients)
		// Apache Kafka needs minutes to close the vanished clients, because a network thread expires only one
		// connection per poll, and an idle thread polls every 300 ms.
		if stage.Target().IsKafka() {
			Eventually(func() int { return len(f.Connections(ctx)) }).WithContext(ctx).WithTimeout(5*time.Minute).
				Should(BeZero(), "connections of vanished clients that are still listed after connections.max.idle.ms")
		}
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
