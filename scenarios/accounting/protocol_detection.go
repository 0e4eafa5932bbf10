package accounting

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// partialKafkaRequest returns the first bytes of an ApiVersions request.
func partialKafkaRequest() []byte {
	// The fields are the frame's length (40), API key (18), version (3), correlation ID (1) and client ID.
	return []byte{0, 0, 0, 40, 0, 18, 0, 3, 0, 0, 0, 1, 0, 4, 't', 'e', 's', 't'}
}

var _ = Describe("The kernel's count", Label("accounting"), func() {
	It("distinguishes TLS from plaintext by the first bytes, on any port and in any segment size", Label(stage.NoTarget), func(ctx SpecContext) {
		stage.Alone() // This spec needs no lab, only the checks for leaks.
		v4, dualStack := stage.Listen(ctx, "127.0.0.1:0"), stage.Listen(ctx, "[::]:0")
		counter := stage.Attach(ctx, v4, dualStack)
		hello, err := fleet.ClientHello(&tls.Config{ServerName: "broker", MinVersion: tls.VersionTLS12})
		Expect(err).NotTo(HaveOccurred())

		// send connects count clients that each write the payload in pieces of segmentSize bytes, or in one piece if
		// segmentSize is 0. With a nil payload, the clients send nothing.
		send := func(server *stage.Program, host string, payload []byte, segmentSize, count int) {
			GinkgoHelper()
			g := fleet.Group{
				Count: count, Target: netip.AddrPortFrom(netip.MustParseAddr(host), server.Port()),
				Protocol:  fleet.Plaintext,
				Behaviour: fleet.Raw, Payload: payload, Segment: segmentSize,
			}
			if payload == nil {
				g.Behaviour = fleet.Silent
			}
			stage.AllUp(stage.NewFleet(ctx, g))
		}
		protocolCounts := func(server *stage.Program) func() [4]int64 {
			return func() [4]int64 {
				port := counter.Port(ctx, server)
				return [4]int64{port.TLS, port.Plaintext, port.Undecided, port.Unknown}
			}
		}

		for _, target := range []struct {
			program *stage.Program
			hosts   []string
		}{{v4, []string{"127.0.0.1"}}, {dualStack, []string{"127.0.0.1", "::1"}}} {
			By(fmt.Sprintf("sending each kind of first bytes to %s", target.program.Addr))
			for _, host := range target.hosts {
				send(target.program, host, hello, 0, 10)
				send(target.program, host, hello, 1, 3)                // one byte per segment
				send(target.program, host, hello[:len(hello)/2], 0, 5) // half a ClientHello still counts as TLS
				// The kernel must recognize plaintext even on a port that also has TLS clients.
				send(target.program, host, partialKafkaRequest(), 0, 7)
				send(target.program, host, partialKafkaRequest(), 1, 2)      // one byte per segment
				send(target.program, host, []byte{22, 3, 1, 0, 80, 2}, 0, 1) // a TLS record, but not a ClientHello
				send(target.program, host, hello[:3], 0, 4)                  // too short to decide
				send(target.program, host, nil, 0, 6)
			}

			By("checking how the kernel classified the connections")
			// For each host, the calls above made 10+3+5 TLS, 7+2+1 plaintext and 4+6 undecided connections.
			hostCount := int64(len(target.hosts))
			Eventually(protocolCounts(target.program)).WithContext(ctx).WithTimeout(20*time.Second).
				Should(Equal([4]int64{18 * hostCount, 10 * hostCount, 10 * hostCount, 0}),
					"TLS, plaintext, undecided and unknown connections to %s", target.program.Addr)
			Expect(counter.Port(ctx, target.program).Established).
				To(Equal(38*hostCount), "established connections to %s", target.program.Addr)
		}
		Expect(counter.Report(ctx).Exactness).To(Equal(broker.KernelExact), "exactness of the kernel's count")
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("agrees with the security protocol of each listener of a broker", Label("kafka"), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		s.NeedKernel(ctx)

		By("connecting 25 clients to each listener")
		var groups []fleet.Group
		users := map[string]string{
			"PLAINTEXT": stage.Nobody, "SSL": "alice", "SASL_PLAINTEXT": "bob", "SASL_SSL": "alice",
		}
		for listener, user := range users {
			groups = append(groups, s.Group("10.1.0.0/24", listener, user, 10),
				s.Group("fd00:1::/64", listener, user, 15))
		}
		clients := s.Fleet(ctx, groups...)
		stage.AllUp(clients)

		By("the kernel counts them under their listener's protocol")
		for listener := range users {
			port := s.Port(ctx, listener)
			adminCount := s.Own(ctx, listener)
			rightProtocol, wrongProtocol := port.Gauge.Plaintext, port.Gauge.TLS
			if fleet.Protocol(listener).TLS() {
				rightProtocol, wrongProtocol = wrongProtocol, rightProtocol
			}
			Expect(rightProtocol-adminCount).To(BeEquivalentTo(25),
				"clients of %s that the kernel counts under the listener's protocol (TLS or plaintext)", listener)
			Expect(wrongProtocol).To(BeZero(),
				"connections to %s that the kernel counts under the wrong protocol (TLS or plaintext)", listener)
			Expect(port.Gauge.Undecided).
				To(BeZero(), "connections to %s whose protocol the kernel has not decided", listener)
			Expect(port.Gauge.Served-adminCount).
				To(BeEquivalentTo(25), "clients of %s that the kernel counts as served (sent a response)", listener)
		}
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
