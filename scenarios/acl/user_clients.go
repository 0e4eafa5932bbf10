package acl

import (
	"context"
	"fmt"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// The client subnets of most specs. They are wider than most CIDR ranges in the ACLs, so that clients can also connect
// from outside those ranges.
const (
	net4 = "10.1.0.0/16"
	net6 = "fd00:1::/64"
)

// userClients holds one user's open connections, one from each address.
type userClients struct {
	stage     *stage.Stage
	fleet     *fleet.Fleet
	addresses []string // addresses holds each client's source address, indexed by the client's ID in the fleet.
}

// connectFrom opens one connection as the user to the SASL_PLAINTEXT listener from each of the given addresses, which
// must be in the subnet.
func connectFrom(ctx context.Context, s *stage.Stage, subnet, user string, addresses ...string) *userClients {
	GinkgoHelper()
	g := s.Group(subnet, "SASL_PLAINTEXT", user, len(addresses))
	// Replace the group's default source addresses. From describes those defaults, so it is cleared.
	g.Source = s.Network(subnet).These(addresses...)
	g.From = nil
	return connect(ctx, s, g)
}

// connectFromRange is like [connectFrom], but connects from consecutive addresses at the start of a CIDR range within
// the subnet. The count parameter is the number of addresses.
func connectFromRange(ctx context.Context, s *stage.Stage, subnet, prefix, user string, count int) *userClients {
	GinkgoHelper()
	g := s.Group(subnet, "SASL_PLAINTEXT", user, count)
	// Replace the group's default source addresses. From describes those defaults, so it is cleared.
	g.Source = s.Network(subnet).Every(prefix)
	g.From = nil
	return connect(ctx, s, g)
}

// connect connects the group's clients, and fails the spec unless all of them are up.
func connect(ctx context.Context, s *stage.Stage, g fleet.Group) *userClients {
	GinkgoHelper()
	connections := s.Fleet(ctx, g)
	stage.AllUp(connections)
	clients := &userClients{stage: s, fleet: connections}
	records := connections.Records()
	for i := range records {
		clients.addresses = append(clients.addresses, records[i].Local.Addr().String())
	}
	return clients
}

// errorCodes sends the probe from every address and returns the error codes by address. It retries while a coordinator
// is not ready.
func (c *userClients) errorCodes(ctx context.Context, p probe) map[string]int16 {
	GinkgoHelper()
	codes := map[string]int16{}
	for id, address := range c.addresses {
		send := func() int16 {
			resp, err := c.fleet.Call(ctx, id, p.request)
			Expect(err).NotTo(HaveOccurred(), "from %s", address)
			return p.errorCode(resp)
		}
		codes[address] = send()
		if isCoordinatorPending(codes[address]) {
			c.stage.Coordinators(ctx) // waits until the coordinators are available
			Eventually(func() int16 {
				codes[address] = send()
				return codes[address]
			}).WithContext(ctx).WithTimeout(30*time.Second).ShouldNot(Satisfy(isCoordinatorPending), "from %s", address)
		}
	}
	return codes
}

// isCoordinatorPending reports whether code means that a group or transaction coordinator is not ready yet. Such a code
// reveals nothing about permissions.
func isCoordinatorPending(code int16) bool {
	return slices.Contains([]int16{
		kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code,
	}, code)
}

// allowedAddresses sends the probe from every address, and returns the addresses that get no authorization error, in
// the order of c.addresses. Any other error counts as allowed.
func (c *userClients) allowedAddresses(ctx context.Context, p probe) []string {
	GinkgoHelper()
	codes := c.errorCodes(ctx, p)
	allowed := []string{}
	for _, address := range c.addresses {
		if !isDenied(codes[address]) {
			allowed = append(allowed, address)
		}
	}
	return allowed
}

// numberedAddresses returns one address for each number in an inclusive range. Each address is the prefix followed by
// the number, which is formatted with a fmt verb such as "%d".
func numberedAddresses(prefix, format string, first, last int) []string {
	var addresses []string
	for i := first; i <= last; i++ {
		addresses = append(addresses, prefix+fmt.Sprintf(format, i))
	}
	return addresses
}
