package accounting

import (
	"fmt"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// reconnectResult holds the measurements of clients that reconnected after a restart.
type reconnectResult struct {
	// overflows and drops are the increases of ListenOverflows (the accept queue was full) and ListenDrops (any cause)
	// in the broker's network namespace.
	overflows, drops int64
	listenerDrops    int64 // the increase of the listening socket's own drop counter
	// p50 and p99 are percentiles of the time that a client needed to reconnect, in microseconds.
	p50, p99 int64
}

// reconnectAfterRestart starts a broker with the given listen backlog, connects clientCount clients, and kills and
// restarts the broker. It measures how the same number of clients reconnect, and adds the figures to the report. The
// restarted broker is frozen for at least the frozenFor duration, so that connections pile up in its accept queue.
func reconnectAfterRestart(ctx SpecContext, backlog, clientCount int, frozenFor time.Duration) reconnectResult {
	GinkgoHelper()
	const network = "10.1.0.0/16"
	s := stage.New(ctx, stage.Subnet(network), stage.Broker(fmt.Sprintf("socket.listen.backlog.size=%d", backlog)))
	group := s.Group(network, "PLAINTEXT", stage.Nobody, clientCount)
	plan := fleet.Plan{Groups: []fleet.Group{group}, Parallel: 32}
	oldClients := s.Open(ctx, plan)
	stage.AllUp(oldClients)

	By("killing and restarting the broker")
	Expect(s.Node().Kill(ctx)).To(Succeed())
	Eventually(oldClients.UpCount).WithContext(ctx).WithTimeout(20*time.Second).Should(BeZero(),
		"clients that are still connected to the killed broker")
	Expect(s.Node().Start(ctx)).To(Succeed())
	Eventually(s.Ping).WithContext(ctx).WithTimeout(30 * time.Second).Should(Succeed())

	By("the clients reconnect while the broker is frozen")
	s.NeedKernel(ctx)
	overflowsBefore, dropsBefore := s.Overflows(ctx)
	listenerDropsBefore := s.Port(ctx, "PLAINTEXT").Overflows
	thaw := s.Freeze(ctx)
	reconnecting := s.NewFleet()
	plan.Parallel = 300
	// The timeout is long because the kernel retransmits a dropped SYN at growing intervals, which reach 16 seconds
	// within the first 40 seconds. The exact times depend on net.ipv4.tcp_syn_linear_timeouts.
	plan.Timeout = time.Minute
	var opening sync.WaitGroup
	opening.Go(func() {
		defer GinkgoRecover()
		Expect(reconnecting.Add(ctx, plan)).To(Succeed())
	})
	freezeTimer := time.NewTimer(frozenFor)
	defer freezeTimer.Stop()
	Eventually(func() bool {
		overflowsNow, _ := s.Overflows(ctx)
		return overflowsNow > overflowsBefore || reconnecting.Stats().Connected >= min(clientCount, plan.Parallel)
	}).WithContext(ctx).WithTimeout(20*time.Second).
		Should(BeTrue(), "whether the accept queue has overflowed or holds every client that has started")
	select {
	case <-freezeTimer.C:
	case <-ctx.Done():
	}

	By("the broker resumes and serves them all")
	thaw()
	opening.Wait()
	Eventually(reconnecting.UpCount).WithContext(ctx).WithTimeout(time.Minute).
		Should(Equal(clientCount), "clients that have reconnected")

	By("counting the overflows and drops of the accept queue")
	overflowsAfter, dropsAfter := s.Overflows(ctx)
	readyLatency := reconnecting.Latencies()[fleet.ReadyLatency]
	label := fmt.Sprintf("backlog %d: ", backlog)
	result := reconnectResult{
		overflows: overflowsAfter - overflowsBefore, drops: dropsAfter - dropsBefore,
		listenerDrops: s.Port(ctx, "PLAINTEXT").Overflows - listenerDropsBefore,
		p50:           readyLatency.ValueAtQuantile(50), p99: readyLatency.ValueAtQuantile(99),
	}
	report.Attach(report.Figure{Name: label + "ListenOverflows", Value: float64(result.overflows)})
	report.Attach(report.Figure{Name: label + "ListenDrops", Value: float64(result.drops)})
	report.Attach(report.Figure{Name: label + "time to reconnect, p50", Value: float64(result.p50 / 1000), Unit: "ms"})
	report.Attach(report.Figure{
		Name:  label + "time to reconnect, p99",
		Value: float64(result.p99 / 1000),
		Unit:  "ms",
		Note:  fmt.Sprintf("the broker was busy for %v", frozenFor),
	})
	report.Attach(report.NewLatency(label+"time to reconnect", readyLatency))
	GinkgoWriter.Printf("backlog %d: %+v\n", backlog, result)
	return result
}

var _ = Describe("After a restart", Label("accounting"), func() {
	It("2,000 clients that reconnect, 300 at a time, overflow a backlog of 50, and every overflow is counted", func(ctx SpecContext) {
		count := stage.Scale(2000)
		result := reconnectAfterRestart(ctx, 50, count, 500*time.Millisecond)
		// An overflow is certain only if there are enough clients to keep 300 connecting at a time.
		if count > 300 {
			Expect(result.overflows).To(BeNumerically(">", 0), "new ListenOverflows with a backlog of 50")
		} else if result.overflows == 0 {
			report.Attach(report.Unchecked("overflows: too few clients at this scale"))
		}
		Expect(result.drops).
			To(BeNumerically(">=", result.overflows), "new ListenDrops, which must include the new ListenOverflows")
		// The listener may count more than the namespace, because the namespace's counters can lose an increment to a
		// concurrent increment on the same CPU. The listener's counter loses none.
		Expect(result.listenerDrops).To(BeNumerically(">=",
			result.overflows),
			"new drops of the PLAINTEXT listener, which must include its network namespace's new ListenOverflows")
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("2,000 clients that reconnect, 300 at a time, do not overflow a backlog of 4,096", func(ctx SpecContext) {
		result := reconnectAfterRestart(ctx, 4096, stage.Scale(2000), 500*time.Millisecond)
		Expect(result.overflows).To(BeZero(), "new ListenOverflows with a backlog of 4,096")
		Expect(result.listenerDrops).To(BeZero(), "new drops of the PLAINTEXT listener with a backlog of 4,096")
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
