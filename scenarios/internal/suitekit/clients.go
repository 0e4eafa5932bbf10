package suitekit

import (
	"context"
	"fmt"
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

// DescribeClient names a client for a failure message, with its address and with its error if it has one.
func DescribeClient(r *fleet.Record) string {
	if err := r.Err(); err != nil {
		return fmt.Sprintf("client %d of %s (%v, %v)", r.Index, r.Group, r.Local, err)
	}
	return fmt.Sprintf("client %d of %s (%v)", r.Index, r.Group, r.Local)
}

// FewestResponses returns the lowest number of completed requests among the clients, or 0 if there are no clients.
func FewestResponses(clients *fleet.Fleet) int64 {
	records := clients.Records()
	if len(records) == 0 {
		return 0
	}
	fewest := records[0].Requests
	for i := range records {
		fewest = min(fewest, records[i].Requests)
	}
	return fewest
}
