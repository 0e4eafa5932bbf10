package cluster

import (
	"math/rand/v2"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("loses and duplicates no acknowledged record when the engine is killed, and no broker restarts", Label(stage.Long), func(ctx SpecContext) {
		s := newCluster(ctx)
		load := startWorkload(ctx, s)
		earlierRule := createMarkerACL(ctx, s.Broker(1), "before-the-kill")
		s.Scram(ctx, "dave", "SCRAM-SHA-256") // creates the user
		pids := make([]int, 0, len(s.All()))
		for _, b := range s.All() {
			pids = append(pids, b.PID(ctx))
		}

		By("killing and restarting the engine three times")
		engine := s.Part("engine")
		var slowest time.Duration
		for range 3 { // Kill the engine several times, because each kill interrupts different batches.
			Expect(engine.Kill(ctx)).To(Succeed())
			for _, b := range s.All() {
				Expect(b.PID(ctx)).
					NotTo(BeZero(), "process ID of %s while the engine is down (0 means not running)", b.Name())
			}
			Expect(engine.Start(ctx)).To(Succeed())
			start := time.Now()
			load.expectProgress(ctx)
			slowest = max(slowest, time.Since(start))
		}
		report.Attach(report.Figure{
			Name: "longest time from engine restart until records flow", Value: slowest.Seconds(), Unit: "s",
		})

		By("the brokers did not restart, and kept their ACLs and users")
		for i, b := range s.All() {
			Expect(b.PID(ctx)).To(Equal(pids[i]), "process ID of %s", b.Name())
		}
		expectACLOnAllBrokers(ctx, s, earlierRule)
		expectACLOnAllBrokers(ctx, s, createMarkerACL(ctx, s.Broker(2), "after-the-kill"))
		Expect(s.HasUser(ctx, "dave")).To(BeTrue(), "whether the SCRAM user dave still exists")

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
		Expect(load.failureCounts()).To(BeEmpty(), "records that producers gave up on")
	}, SpecTimeout(4*time.Minute))

	It("loses and duplicates no record across 60 engine kills", Label(stage.Long), func(ctx SpecContext) {
		const (
			kills      = 60
			checkEvery = 4 // the spec waits for the clients to recover only after every fourth kill
			maxPause   = 600 * time.Millisecond
		)
		s := newCluster(ctx)
		load := startWorkload(ctx, s)

		By("killing and restarting the engine, often before the clients have recovered")
		engine := s.Part("engine")
		var slowest time.Duration
		for n := range kills {
			Expect(engine.Kill(ctx)).To(Succeed())
			Expect(engine.Start(ctx)).To(Succeed())
			if n%checkEvery != 0 {
				<-time.After(rand.N(maxPause)) //nolint:gosec // a test's pause needs no cryptographic randomness
				continue
			}
			start := time.Now()
			load.expectProgress(ctx)
			slowest = max(slowest, time.Since(start))
		}
		report.Attach(report.Figure{
			Name: "longest time from engine restart until records flow", Value: slowest.Seconds(), Unit: "s",
		})

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
		Expect(load.failureCounts()).To(BeEmpty(), "records that producers gave up on")
	}, SpecTimeout(10*time.Minute))
})
