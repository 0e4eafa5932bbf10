package cluster

import (
	"maps"
	"slices"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("hides the engine's address from clients, and lets only brokers reach the engine", func(ctx SpecContext) {
		s := newCluster(ctx, longSession())
		load := startWorkload(ctx, s)

		By("collecting the advertised addresses from every broker and listener")
		advertised := map[string]bool{}
		for _, b := range s.All() {
			for _, listener := range []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
				// Told returns the host:port addresses that the broker advertises to a client of this listener.
				for _, host := range b.Told(ctx, clientNet, listener, "alice", topic, franzGo.group()) {
					advertised[host] = true
				}
			}
		}
		addresses := slices.Sorted(maps.Keys(advertised))
		Expect(addresses).To(HaveLen(12), "advertised addresses, one per broker and listener, in %v", addresses)
		Expect(addresses).To(ContainElement("broker2:9093"), "advertised addresses")
		for _, host := range addresses {
			Expect(host).To(HavePrefix("broker"), "an advertised address")
		}

		By("connecting to the engine from a client subnet")
		var dialing sync.WaitGroup
		// Dial the ports in parallel, because each failing attempt lasts until its timeout.
		for _, port := range s.Part("engine").Ports {
			dialing.Go(func() {
				defer GinkgoRecover()
				reachable := s.Reach(ctx, clientNet, "engine", port) == nil
				Expect(reachable).To(BeFalse(), "whether a client can connect to port %d of the engine", port)
			})
		}
		dialing.Wait()

		By("checking records, metadata and connections")
		load.stopAndVerify(ctx)
	}, SpecTimeout(3*time.Minute))
})
