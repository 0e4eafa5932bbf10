package limits

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// natGateway imitates a NAT. It forwards each incoming connection to the broker from its own address, which hides the
// client's address.
type natGateway struct {
	network *stage.Network
	addr    netip.Addr
	target  string
	running sync.WaitGroup
}

// startNAT starts a gateway that forwards connections to one of the broker's listeners until the spec ends. The gateway
// listens on that listener's port at addr, which must be in the client subnet with the given prefix.
func (f *fixture) startNAT(ctx context.Context, prefix, addr, listener string) *natGateway {
	GinkgoHelper()
	port := f.Group(prefix, listener, stage.Nobody, 1).Target.Port()
	nat := &natGateway{
		network: f.Network(prefix),
		addr:    netip.MustParseAddr(addr),
		target:  net.JoinHostPort("broker", strconv.Itoa(int(port))),
	}
	socket := nat.network.Listen(netip.AddrPortFrom(nat.addr, port))
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	nat.running.Go(func() {
		for {
			clientConn, err := socket.Accept()
			if err != nil {
				return
			}
			nat.running.Go(func() { nat.forward(ctx, clientConn) })
		}
	})
	DeferCleanup(func() {
		stop()
		Expect(socket.Close()).To(Succeed())
		nat.running.Wait()
	})
	return nat
}

// forward connects to the broker and copies bytes in both directions. When either side closes, it closes the other.
func (n *natGateway) forward(ctx context.Context, clientConn net.Conn) {
	defer func() { _ = clientConn.Close() }()
	brokerConn, err := n.network.Dialer(n.addr)(ctx, "tcp", n.target)
	if err != nil {
		return
	}
	defer func() { _ = brokerConn.Close() }()
	cancelClose := context.AfterFunc(ctx, func() {
		_ = clientConn.Close()
		_ = brokerConn.Close()
	})
	defer cancelClose()
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(brokerConn, clientConn)
		_ = brokerConn.Close()
	})
	_, _ = io.Copy(clientConn, brokerConn)
	_ = clientConn.Close()
	copying.Wait()
}

var _ = Describe("Clients behind one address", Label("limits"), func() {
	It("share its limit: 100 of 150 are served, and the broker names the address of the 50 refused", func(ctx SpecContext) {
		const natAddress = "10.2.0.99"
		f := newFixture(ctx, "max.connections.per.ip=100")
		monitor := f.monitorLimit(ctx, 110, plain, ssl) // 100 clients behind the NAT, and 10 direct ones

		By("150 clients connect through a NAT, and 10 directly")
		nat := f.startNAT(ctx, otherNet, natAddress, ssl)
		group := f.Group(clientNet, ssl, "alice", 150)
		// The clients dial the gateway, but must verify the certificate against the broker's address.
		group.TLS.ServerName = group.Target.Addr().String()
		group.Target = netip.AddrPortFrom(nat.addr, group.Target.Port())
		behindNAT := f.Fleet(ctx, group)
		directClients := f.Connect(ctx, f.Group(otherNet, ssl, "bob", 10))

		By("100 clients behind the NAT are served, and 50 are refused")
		refusedAddresses := map[netip.Addr]bool{}
		for _, r := range behindNAT.Records() {
			if r.Outcome != fleet.Up {
				Expect(r.Outcome).To(BeElementOf(fleet.ClosedByBroker, fleet.Reset),
					"outcome of %s", suitekit.DescribeClient(&r))
				refusedAddresses[r.Local.Addr()] = true
			}
		}
		Expect(behindNAT.UpCount()).To(Equal(100), "clients behind the NAT that are connected (150 in all)")
		Expect(refusedAddresses).To(HaveLen(50), "addresses behind the NAT whose client was refused")

		By("the broker's list and log show only the NAT's address")
		rows := map[string]int{}
		for _, row := range f.Connections(ctx) {
			rows[row.ClientAddress]++
		}
		Expect(rows[natAddress]).To(Equal(100),
			"listed connections from the NAT's address %s (all addresses: %v)", natAddress, rows)
		Expect(rows).To(HaveLen(1+10), "client addresses in the broker's list (the NAT and 10 direct clients)")
		loggedAddresses := f.logMatches(`Rejected connection from (/\S+), address already has the configured maximum of 100 connections`)
		Expect(slices.Compact(loggedAddresses)).To(Equal([]string{"/" + natAddress}),
			"addresses that the broker's log names in refusals at max.connections.per.ip")
		f.expectClosed(ctx, "per_ip_limit", 50)
		report.Attach(report.Table{
			Name: "Clients behind one address", Columns: []string{
				"address", "maximum", "served", "refused", "refused addresses behind it",
			},
			Rows: [][]string{{natAddress, "100", "100", "50", strconv.Itoa(len(refusedAddresses))}},
		})
		stage.AllUp(directClients)

		By("one client disconnects, and any other is admitted")
		disconnect(behindNAT, 1, fleet.FIN)
		f.expectCounts(ctx, connectionCounts{total: 109, ssl: 109})
		twoMore := group
		twoMore.Count = 2
		lateClients := f.Fleet(ctx, twoMore)
		Expect(lateClients.UpCount()).To(Equal(1),
			"connected clients of two more behind the NAT, given the outcomes %v", lateClients.Stats().Outcomes)
		monitor.finish(ctx, "")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, behindNAT, directClients, lateClients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
