package accounting

import (
	"net/netip"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The kernel's list of sockets", Label("accounting"), func() {
	It("has only the server side of a local connection, with the client's address and port", Label(stage.NoTarget), func(ctx SpecContext) {
		stage.Alone() // This spec needs no lab, only the checks for leaks.
		program := stage.Listen(ctx, "127.0.0.1:0")
		counter := stage.Attach(ctx, program)

		By("50 local clients connect and send a few bytes")
		clients := stage.NewFleet(ctx, fleet.Group{
			Count: 50, Target: program.Addr, Protocol: fleet.Plaintext, Behaviour: fleet.Raw,
			Payload: partialKafkaRequest(),
			Source:  fleet.Loopback(netip.MustParsePrefix("127.5.0.0/28")),
		})
		stage.AllUp(clients)

		By("the kernel lists one socket for each")
		var sockets []broker.KernelSocket
		Eventually(func() []broker.KernelSocket {
			sockets = counter.Sockets(ctx, program)
			return slices.DeleteFunc(slices.Clone(sockets), func(socket broker.KernelSocket) bool {
				return socket.BytesIn == 0
			})
		}).WithContext(ctx).WithTimeout(20 * time.Second).Should(HaveLen(50))
		Expect(remoteAddresses(sockets)).To(ConsistOf(suitekit.LocalAddresses(clients.Up())))
		for _, socket := range sockets {
			Expect(socket.State).To(Equal("ESTAB"))
			Expect(socket.Cookie).NotTo(BeZero())
			Expect(socket.BytesIn).To(BeEquivalentTo(len(partialKafkaRequest())))
			Expect(socket.BytesOut).To(BeZero())
		}
		Expect(counter.Port(ctx, program).Established).
			To(BeEquivalentTo(50), "each connection counts once, not once per end")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("separates IPv4 from IPv6 clients on a dual-stack listener", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		s.NeedKernel(ctx)
		clients := s.Fleet(ctx, s.Group("10.1.0.0/24", "SSL", "alice", 40), s.Group("fd00:1::/64", "SSL", "bob", 40))
		stage.AllUp(clients)

		By("the kernel counts each client under its own address")
		Expect(s.KernelByClient(ctx)).To(Equal(stage.CountByClient(clients.Up())))
		if !suitekit.ChecksListExtension("the sockets in the broker's list of connections") {
			return
		}

		By("the broker lists each connection with its socket, and IPv4 addresses as IPv4")
		ssl := "SSL"
		for _, row := range s.Describe(ctx, admin.DescribeFilter{Listener: &ssl, Kernel: true}) {
			addr, err := netip.ParseAddr(row.ClientAddress)
			Expect(err).NotTo(HaveOccurred())
			Expect(addr.Is4In6()).To(BeFalse(), "%s is an IPv4 client", row.ClientAddress)
			Expect(row.Kernel).NotTo(BeNil(), "%s has its socket", row.ConnectionID)
			Expect(row.SocketCookie).NotTo(BeZero())
			Expect(row.Kernel.BytesIn).To(BeNumerically(">", 0))
			Expect(row.Kernel.BytesOut).To(BeNumerically(">", 0))
			Expect(row.ConnectedSince).To(BeNumerically("<=", time.Now().UnixMilli()))
		}
	}, SpecTimeout(stage.Within(time.Minute)))
})

func remoteAddresses(sockets []broker.KernelSocket) []netip.AddrPort {
	addresses := make([]netip.AddrPort, len(sockets))
	for i := range sockets {
		addresses[i] = sockets[i].Remote
	}
	return addresses
}
