package accounting

import (
	"crypto/tls"
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kernel"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Counting in the kernel must not disturb the connections that it counts. Another eBPF tool once broke TLS over IPv6
// (https://github.com/grafana/beyla/issues/2293).
var _ = Describe("The kernel's count", Label("accounting"), func() {
	It("does not affect IPv4 or IPv6 TLS clients", func(ctx SpecContext) {
		// countServedClients starts a broker without the given kernel features, connects groups of TLS clients, and
		// returns how many clients of each group the broker serves.
		countServedClients := func(disabledFeatures string) map[string]int {
			GinkgoT().Setenv(kernel.EnvOff, disabledFeatures)
			s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
			if disabledFeatures == "" {
				s.NeedKernel(ctx)
			}

			var groups []fleet.Group
			for _, prefix := range []string{"10.1.0.0/24", "fd00:1::/64"} {
				for _, listener := range []string{"SSL", "SASL_SSL"} {
					for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
						g := s.Group(prefix, listener, "alice", stage.Scale(50))
						g.Name = fmt.Sprintf("%s over %s, %s", listener, prefix, tls.VersionName(version))
						g.TLS.MaxVersion = version
						groups = append(groups, g)
					}
				}
			}

			clients := s.Fleet(ctx, groups...)
			stage.AllUp(clients)
			served := map[string]int{}
			for _, r := range clients.Up() {
				served[r.Group]++
			}
			return served
		}

		By("connecting TLS clients to a broker with eBPF")
		withBPF := countServedClients("")

		By("connecting TLS clients to a broker without eBPF")
		withoutBPF := countServedClients("bpf")

		By("comparing the two brokers")
		Expect(withBPF).To(Equal(withoutBPF), "served clients per group with eBPF, compared with those without")
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
