package listing

import (
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The list of connections", Label("listing"), func() {
	It("returns each of 10,000 connections once, in less than a second, while 1,000 clients produce", Label(stage.Long), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/16", "fd00:1::/64"), stage.Broker("socket.listen.backlog.size=4096"))
		s.CreateTopic(ctx, "load", 1)

		By("connecting 9,000 idle clients and 1,000 producers")
		idleClients := s.Fleet(ctx, s.Group("10.1.0.0/16", "PLAINTEXT", stage.Nobody, stage.Scale(5000)))
		stage.AllUp(idleClients)
		workers := s.Workers(ctx,
			fleet.Plan{Groups: []fleet.Group{s.Group("fd00:1::/64", "SASL_PLAINTEXT", "alice", stage.Scale(2000))}},
			fleet.Plan{Groups: []fleet.Group{s.Group("10.1.0.0/16", "SASL_PLAINTEXT", "bob", stage.Scale(2000))}},
		)
		workerRecords, err := workers.Records()
		Expect(err).NotTo(HaveOccurred())
		Expect(workerRecords).NotTo(BeEmpty(), "clients of the worker processes")
		workerStats := fleet.Count(workerRecords)
		Expect(workerStats.Up).To(Equal(workerStats.Begun),
			"connected clients of the worker processes, given the outcomes %v", workerStats.Outcomes)
		load := s.Group("10.1.0.0/16", "PLAINTEXT", stage.Nobody, stage.Scale(1000))
		load.Behaviour = fleet.Produce
		load.Every = 2 * time.Second
		load.Topic = "load"
		producers := s.Fleet(ctx, load)
		stage.AllUp(producers)
		Eventually(func() int64 { return suitekit.FewestResponses(producers) }).
			WithContext(ctx).WithTimeout(time.Minute).
			Should(BeNumerically(">=", 2), "fewest responses that a producer got")

		By("listing all connections ten times")
		baseline := producers.Latencies()[fleet.RequestLatency]
		listLatency := fleet.NewHistogram()
		for range 10 {
			begin := time.Now()
			rows := s.Connections(ctx)
			Expect(listLatency.RecordValue(time.Since(begin).Microseconds())).To(Succeed())
			Expect(differences(slices.Concat(idleClients.Up(), producers.Up(), workerRecords), rows)).To(BeEmpty(),
				"differences between the list and the connected clients")
		}
		after := producers.Latencies()[fleet.RequestLatency]
		report.Attach(report.NewLatency("one list of all connections", listLatency))
		report.Attach(report.Figure{
			Name: "connections", Value: float64(len(workerRecords) + idleClients.Stats().Up + producers.Stats().Up),
		})
		report.Attach(report.Figure{
			Name: "produce p99 before listing", Value: suitekit.P99Millis(baseline), Unit: "ms",
		})
		report.Attach(report.Figure{Name: "produce p99 with listing", Value: suitekit.P99Millis(after), Unit: "ms"})

		By("the producers were not disturbed, and listing was fast")
		stage.AllUp(producers)
		Expect(producers.Stats().Failures).To(BeZero(), "Produce requests that got an error code")
		// Apache Kafka has no listing API, so there the time would measure the Java agent and the kernel queries that
		// replace it.
		if suitekit.ChecksListExtension("the time limit") {
			Expect(time.Duration(listLatency.ValueAtQuantile(50))*time.Microsecond).To(BeNumerically("<", time.Second),
				"median time to list all connections")
		}
	}, SpecTimeout(stage.Within(4*time.Minute)))
})
