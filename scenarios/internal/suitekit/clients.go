package suitekit

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// ChurnInBackground runs [fleet.Fleet.Churn] in a goroutine until ctx ends, and fails the spec if the churn returns an
// error. The returned function blocks until the goroutine has exited. Some clients may still be connected after that.
func ChurnInBackground(ctx context.Context, clients *fleet.Fleet, churn fleet.Churn) (wait func()) {
	var running sync.WaitGroup
	running.Go(func() {
		defer GinkgoRecover()
		Expect(clients.Churn(ctx, churn)).To(Succeed())
	})
	return running.Wait
}

// LocalAddresses returns the clients' source addresses and ports, sorted.
func LocalAddresses(clients []fleet.Record) []netip.AddrPort {
	addresses := make([]netip.AddrPort, len(clients))
	for i := range clients {
		addresses[i] = clients[i].Local
	}
	slices.SortFunc(addresses, netip.AddrPort.Compare)
	return addresses
}
