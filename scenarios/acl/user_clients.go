package acl

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
	principal string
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
	clients := &userClients{stage: s, fleet: connections, principal: g.Principal}
	records := connections.Records()
	for i := range records {
		clients.addresses = append(clients.addresses, records[i].Local.Addr().String())
	}
	return clients
}

// describe names a probe that these clients send, such as "Fetch for topic orders as User:alice".
func (c *userClients) describe(p probe) string { return p.name + " as " + c.principal }

// errorCodes sends the probe from every address and returns the error codes by address. It retries while a coordinator
// is not ready.
func (c *userClients) errorCodes(ctx context.Context, p probe) map[string]int16 {
	GinkgoHelper()
	codes := map[string]int16{}
	for id, address := range c.addresses {
		send := func() int16 {
			resp, err := c.fleet.Call(ctx, id, p.request)
			Expect(err).NotTo(HaveOccurred(), "%s from %s", c.describe(p), address)
			return p.errorCode(resp)
		}
		codes[address] = send()
		if slices.Contains(coordinatorPendingCodes(), codes[address]) {
			c.stage.Coordinators(ctx) // waits until the coordinators are available
			Eventually(func() int16 {
				codes[address] = send()
				return codes[address]
			}).WithContext(ctx).WithTimeout(30*time.Second).ShouldNot(BeElementOf(coordinatorPendingCodes()),
				"error code of %s from %s (14 to 16 mean that the coordinator is not ready)", c.describe(p), address)
		}
	}
	return codes
}

// coordinatorPendingCodes returns the error codes which mean that a group or transaction coordinator is not ready yet.
// Such a code reveals nothing about permissions.
func coordinatorPendingCodes() []int16 {
	return []int16{kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code}
}

// expectCodes sends the probe from every address, and fails the spec unless each gets its wanted error code.
func (c *userClients) expectCodes(ctx context.Context, p probe, want map[string]int16) {
	GinkgoHelper()
	Expect(codeNames(c.errorCodes(ctx, p))).
		To(Equal(codeNames(want)), "error code of %s, per client address", c.describe(p))
}

// codeNames applies [codeName] to each value of a map.
func codeNames(codes map[string]int16) map[string]string {
	names := map[string]string{}
	for address, code := range codes {
		names[address] = codeName(code)
	}
	return names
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

// expectAllowed sends the probe from every address, and fails the spec unless the broker allows exactly the wanted
// addresses. acls describes the ACLs in force, for the failure message.
func (c *userClients) expectAllowed(ctx context.Context, acls string, p probe, want ...string) {
	GinkgoHelper()
	c.expectDecisions(acls, p, c.allowedAddresses(ctx, p), want)
}

// expectDecisions is like [userClients.expectAllowed], for a probe that has been sent already.
func (c *userClients) expectDecisions(acls string, p probe, allowed, want []string) {
	GinkgoHelper()
	Expect(wrongDecisions(allowed, want)).To(BeEmpty(), "wrong decisions on %s (ACLs: %s)", c.describe(p), acls)
}

// wrongDecisions compares the allowed addresses with the wanted ones. It returns one text for those that were wrongly
// allowed and one for those that were wrongly denied, if there are any.
func wrongDecisions(allowed, want []string) []string {
	var texts []string
	if extra := subtract(allowed, want); len(extra) > 0 {
		texts = append(texts, fmt.Sprintf("%d wrongly allowed: %s", len(extra), strings.Join(extra, " ")))
	}
	if missing := subtract(want, allowed); len(missing) > 0 {
		texts = append(texts, fmt.Sprintf("%d wrongly denied: %s", len(missing), strings.Join(missing, " ")))
	}
	return texts
}

// subtract returns a copy of addresses without one occurrence of each element of others.
func subtract(addresses, others []string) []string {
	rest := slices.Clone(addresses)
	for _, address := range others {
		if i := slices.Index(rest, address); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return rest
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
