package accounting

import (
	"fmt"
	"maps"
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
		}).WithContext(ctx).WithTimeout(20*time.Second).Should(HaveLen(50),
			"sockets in the kernel's list that have received bytes")
		listed := remoteAddresses(sockets)
		opened := suitekit.LocalAddresses(clients.Up())
		Expect(subtract(opened, listed)).To(BeEmpty(), "clients without a socket in the kernel's list")
		Expect(subtract(listed, opened)).To(BeEmpty(), "remote addresses of surplus sockets in the kernel's list")
		for _, socket := range sockets {
			Expect(socket.State).To(Equal("ESTAB"), "TCP state of the socket for %s", socket.Remote)
			Expect(socket.Cookie).NotTo(BeZero(), "cookie of the socket for %s", socket.Remote)
			Expect(socket.BytesIn).
				To(BeEquivalentTo(len(partialKafkaRequest())), "bytes received from %s", socket.Remote)
			Expect(socket.BytesOut).To(BeZero(), "bytes sent to %s", socket.Remote)
		}
		Expect(counter.Port(ctx, program).Established).
			To(BeEquivalentTo(50),
				"established connections in the kernel's count (one per connection, not one per end)")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("separates IPv4 from IPv6 clients on a dual-stack listener", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		s.NeedKernel(ctx)
		clients := s.Fleet(ctx, s.Group("10.1.0.0/24", "SSL", "alice", 40), s.Group("fd00:1::/64", "SSL", "bob", 40))
		stage.AllUp(clients)

		By("the kernel counts each client under its own address")
		Expect(wrongCounts(s.KernelByClient(ctx), stage.CountByClient(clients.Up()))).
			To(BeEmpty(), "client addresses for which the kernel's count of connections is wrong")
		if !suitekit.ChecksListExtension("the sockets in the broker's list of connections") {
			return
		}

		By("the broker lists each connection with its socket, and IPv4 addresses as IPv4")
		ssl := "SSL"
		for _, row := range s.Describe(ctx, admin.DescribeFilter{Listener: &ssl, Kernel: true}) {
			addr, err := netip.ParseAddr(row.ClientAddress)
			Expect(err).NotTo(HaveOccurred())
			Expect(addr.Is4In6()).
				To(BeFalse(), "whether the listed client address %s is IPv4-mapped", row.ClientAddress)
			Expect(row.Kernel).NotTo(BeNil(), "the kernel's data on connection %s", row.ConnectionID)
			Expect(row.SocketCookie).NotTo(BeZero(), "socket cookie of connection %s", row.ConnectionID)
			Expect(row.Kernel.BytesIn).To(BeNumerically(">", 0), "bytes received on connection %s", row.ConnectionID)
			Expect(row.Kernel.BytesOut).To(BeNumerically(">", 0), "bytes sent on connection %s", row.ConnectionID)
			Expect(row.ConnectedSince).To(BeNumerically("<=", time.Now().UnixMilli()),
				"connect time of connection %s in Unix milliseconds, compared with now", row.ConnectionID)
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

// subtract returns a copy of addresses without one occurrence of each element of others.
func subtract(addresses, others []netip.AddrPort) []netip.AddrPort {
	rest := slices.Clone(addresses)
	for _, address := range others {
		if i := slices.Index(rest, address); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return rest
}

// wrongCounts returns one text for each address whose counted connections differ from its open ones, sorted.
func wrongCounts(counted, open map[netip.Addr]int64) []string {
	addresses := maps.Clone(open)
	maps.Copy(addresses, counted)
	var texts []string
	for _, address := range slices.SortedFunc(maps.Keys(addresses), netip.Addr.Compare) {
		if counted[address] != open[address] {
			texts = append(texts, fmt.Sprintf("%s: %d counted, %d open", address, counted[address], open[address]))
		}
	}
	return texts
}
