package limits

import (
	"context"
	"strconv"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// steadyClients is a fleet that sends requests before, during and after a connection storm.
type steadyClients struct {
	name     string
	fleet    *fleet.Fleet
	baseline *hdrhistogram.Histogram // request latency before the storm
}

// startSteadyClients connects clients that each send 20 Metadata requests per second, and waits until each has had more
// than 20 responses. Their latency until then becomes the baseline.
func (f *fixture) startSteadyClients(ctx context.Context, name, listener, user string, count int) *steadyClients {
	GinkgoHelper()
	group := f.SteadyGroup(otherNet, listener, user, count)
	steady := &steadyClients{name: name, fleet: f.Connect(ctx, group)}
	Eventually(func() int64 { return suitekit.FewestResponses(steady.fleet) }).WithContext(ctx).WithTimeout(timeout).
		Should(BeNumerically(">", 20), "fewest responses that a client of %s got before the storm", group.Name)
	steady.baseline = steady.fleet.Latencies()[fleet.RequestLatency]
	return steady
}

// expectServed fails the spec if a client lost its connection, a request failed, or there were fewer responses than
// clients since the baseline. It adds the latencies before and during the storm to the report.
func (s *steadyClients) expectServed() {
	GinkgoHelper()
	stage.AllUp(s.fleet)
	Expect(s.fleet.Stats().Failures).To(BeZero(), "%s requests that got an error code", s.name)
	stormLatency := stage.Since(s.fleet.Latencies()[fleet.RequestLatency], s.baseline)
	Expect(stormLatency.TotalCount()).To(BeNumerically(">=", s.fleet.UpCount()),
		"%s requests that got a response during the storm", s.name)
	report.Attach(report.NewLatency(s.name+" requests before", s.baseline))
	report.Attach(report.NewLatency(s.name+" requests during the storm", stormLatency))
	for name, h := range map[string]*hdrhistogram.Histogram{"before": s.baseline, "during the storm": stormLatency} {
		report.Attach(report.Figure{
			Name: s.name + " request p99 " + name, Value: suitekit.Round(suitekit.P99Millis(h)), Unit: "ms",
		})
	}
}

var _ = Describe("A storm of TLS clients", Label("limits"), func() {
	It("is held to max.ssl.connections, while other listeners are served", Label(stage.Long, stage.Demo), func(ctx SpecContext) {
		const processes = 4
		stepTimeout := 6 * time.Second
		if stage.Target().IsKafka() {
			stepTimeout *= 5 // a JVM that has just started is slow at its first thousand handshakes
		}
		limit, count := stage.Scale(1000), stage.Scale(10000)
		f := newFixture(ctx)
		f.Set(ctx, tlsLimitKey()+"="+strconv.Itoa(limit))
		clients := f.startSteadyClients(ctx, "plaintext clients'", plain, stage.Nobody, 50)
		brokers := f.startSteadyClients(ctx, "brokers'", internal, stage.Nobody, 10)
		monitor := f.monitorLimit(ctx, limit, tlsListeners()...)

		By("all clients connect at once")
		plans := make([]fleet.Plan, processes)
		for i := range plans {
			listener, user := ssl, stage.Nobody
			if i == 0 {
				listener, user = secondTLSListener(), "alice"
			}
			perProcess := count / processes
			plans[i] = fleet.Plan{
				Groups:   []fleet.Group{f.Group(clientNet, listener, user, perProcess)},
				Timeout:  stepTimeout,
				Parallel: perProcess,
			}
		}
		begin := time.Now()
		workers := f.Workers(ctx, plans...)
		took := time.Since(begin)
		records, err := workers.Records()
		Expect(err).NotTo(HaveOccurred())
		storm := fleet.Count(records)
		report.Attach(report.Figure{
			Name: "TLS clients connecting at once", Value: float64(storm.Begun), Note: "clients",
		})
		report.Attach(report.Figure{
			Name:  "admitted with " + tlsLimitKey() + "=" + strconv.Itoa(limit),
			Value: float64(storm.Up),
			Note:  "clients",
		})
		report.Attach(report.Figure{
			Name: "most served at once in the storm", Value: float64(monitor.maxServed(ctx)), Note: "kernel, exact",
		})
		report.Attach(report.Figure{
			Name: "time until each client was admitted or timed out", Value: suitekit.Round(took.Seconds()), Unit: "s",
		})

		By("exactly the limit is admitted, and the other clients wait")
		Expect(storm.Up).To(Equal(limit),
			"TLS clients admitted with %s=%d, given the outcomes %v", tlsLimitKey(), limit, storm.Outcomes)
		Expect(monitor.maxServed(ctx)).To(BeEquivalentTo(limit), "most TLS connections served at once (kernel's count)")
		// A reset client counts as having waited, because the kernel may reset clients that the accept queue has no
		// room for. The check of the close reasons below shows that the broker itself refused none of them.
		notAdmitted := storm.Outcomes[fleet.TimedOut] + storm.Outcomes[fleet.Reset]
		if canCheckMetrics("close reasons") {
			for reason, n := range f.Closed(ctx) {
				Expect(reason).To(BeElementOf("client_closed", "client_reset", "tls_failed"),
					"close reason of %d connections in the storm", n)
			}
		}
		Expect(notAdmitted).To(Equal(storm.Begun-limit),
			"TLS clients over the limit that waited and were not refused, given the outcomes %v", storm.Outcomes)

		Expect(f.Reconcile(ctx)).To(stage.BeExplained())

		By("clients connect and disconnect at the limit")
		churns := make([]fleet.Churn, processes)
		for i := range churns {
			churns[i] = fleet.Churn{
				Plan: fleet.Plan{Groups: plans[i].Groups, Rate: float64(stage.Scale(100)), Parallel: stage.Scale(1000)},
				Seed: uint64(i),
				Hold: 300 * time.Millisecond, How: []fleet.How{fleet.FIN, fleet.RST},
			}
		}
		// Each worker process resets half of its share of the limit, which frees slots for the churn.
		_, err = workers.CloseSome(limit/processes/2, fleet.RST)
		Expect(err).NotTo(HaveOccurred())
		Expect(workers.Churn(churns, 4*time.Second)).To(Succeed())

		By("the other listeners were served throughout")
		clients.expectServed()
		brokers.expectServed()

		By("disconnecting all clients")
		_, err = workers.CloseAll(fleet.FIN)
		Expect(err).NotTo(HaveOccurred())
		Expect(workers.Close()).To(Succeed())
		monitor.finish(ctx, "")
		disconnectAll(fleet.FIN, clients.fleet, brokers.fleet)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(4*time.Minute)))
})
