package gates

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// speedSubnet is a subnet with both address families. A host number of up to two digits completes either prefix.
type speedSubnet struct{ name, ipv4Prefix, ipv6Prefix string }

var (
	speedDC     = speedSubnet{"dc", "10.1.0.", "fd00:1::"}     // of the subject
	speedOffice = speedSubnet{"office", "10.2.0.", "fd00:2::"} // of the bystander and the feeder

	speedPlainClients  = []gateClient{"idle", "metadata", "produce", "consume"}
	speedRecordClients = slices.Concat(gateProducers, gateConsumers)
)

// cidr returns the subnet's range in one family.
func (s speedSubnet) cidr(ipv6 bool) string {
	if ipv6 {
		return s.ipv6Prefix + "/64"
	}
	return s.ipv4Prefix + "0/24"
}

// speedGroup is a group of clients.
type speedGroup struct {
	name        string
	client      gateClient
	count       int
	subnet      speedSubnet
	ipv6        bool   // the family of its range or addresses
	isDualStack bool   // it names its subnet instead, unless it has an origin
	origin      string // the key from or addresses; by default, the clients are spread over the subnet
	listener    string
	user        string
	mechanism   string // on SASL listeners
	every       string
	reconnect   string // of plain clients; "" if they give up
	otherKey    string
}

// drawGroup draws a group from the given kinds of client. Half of the groups are plain clients, except with --real.
func (c *speedCase) drawGroup(name string, subnet speedSubnet, user string, clients []gateClient) speedGroup {
	wantsApp := c.oneIn(2) || c.variant == variantReal
	wanted := slices.DeleteFunc(slices.Clone(clients), func(k gateClient) bool { return k.isApp() != wantsApp })
	if len(wanted) == 0 {
		wanted = clients
	}
	return speedGroup{
		name:        name,
		client:      harness.Pick(c.rand, wanted...),
		count:       2 + c.rand.IntN(2),
		subnet:      subnet,
		ipv6:        c.oneIn(3),
		isDualStack: c.stacks.IntN(2) == 0,
		listener:    harness.Pick(c.rand, "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"),
		user:        user,
		mechanism:   harness.Pick(c.rand, "", "", "SCRAM-SHA-256", "SCRAM-SHA-512"),
		every:       harness.Pick(c.rand, "200ms", "300ms", "500ms"),
		reconnect:   harness.Pick(c.rand, "", "", "java", "librdkafka"),
	}
}

// drawSubject draws the group that the harm is aimed at.
func (c *speedCase) drawSubject(clients []gateClient) {
	name := "orders"
	if c.keepsOut {
		name = "guests"
	}
	c.subject = c.drawGroup(name, speedDC, "alice", clients)
}

// address returns an address of the group's subnet and family.
func (g speedGroup) address(host int) string {
	if g.ipv6 {
		return fmt.Sprint(g.subnet.ipv6Prefix, host)
	}
	return fmt.Sprint(g.subnet.ipv4Prefix, host)
}

// ranges returns those that the group's clients are spread over.
func (g speedGroup) ranges() []string {
	if g.isDualStack {
		return []string{g.subnet.cidr(false), g.subnet.cidr(true)}
	}
	return []string{g.subnet.cidr(g.ipv6)}
}

// condition returns a condition on one of the group's metrics.
func (g speedGroup) condition(metric string, value any) string {
	if text, isText := value.(string); isText {
		return fmt.Sprintf("%s.%s: %q", g.name, metric, text)
	}
	return fmt.Sprintf("%s.%s: %v", g.name, metric, value)
}

// allServed returns the ways to say that all clients of the group are connected, or that all applications work.
func (g speedGroup) allServed() []string {
	health := g.client.health()
	return []string{g.condition(health, g.count), g.condition(health, "100%"), g.condition(health, ">= 99%")}
}

// entry returns the group as an entry of clients.
func (g speedGroup) entry(slowed bool) string {
	from := g.subnet.cidr(g.ipv6)
	if g.isDualStack {
		from = g.subnet.name
	}
	origin := cmp.Or(g.origin, fmt.Sprintf("from: %q", from))
	keys := []string{
		fmt.Sprintf("count: %d", g.count), g.client.keys(), origin, "to: broker1", "listener: " + g.listener,
	}
	if g.listener != "PLAINTEXT" {
		keys = append(keys, "user: "+g.user)
	}
	if strings.HasPrefix(g.listener, "SASL") {
		keys = append(keys, keyIfSet("mechanism", g.mechanism))
	}
	if g.client != "idle" {
		keys = append(keys, "every: "+g.every)
	}
	if !g.client.isApp() {
		keys = append(keys, keyIfSet("reconnect", g.reconnect))
	}
	if !g.client.isApp() && slowed {
		keys = append(keys, "parallel: 1")
	}
	return g.name + ": " + flowMap(append(keys, g.otherKey)...)
}

// groups returns the subject, the bystander and, if one of them consumes, a feeder that connects as the bystander does.
func (c *speedCase) groups() []*speedGroup {
	groups := []*speedGroup{&c.subject, &c.bystander}
	if c.subject.client.consumes() || c.bystander.client.consumes() {
		feeder := c.bystander
		feeder.name = "feeder"
		feeder.client = "produce"
		feeder.count = 1
		groups = append(groups, &feeder)
	}
	return groups
}

// clientCount returns the number of clients in all groups.
func (c *speedCase) clientCount() int {
	count := 0
	for _, group := range c.groups() {
		count += group.count
	}
	return count
}

// hasApps reports whether a group has applications, whose number of connections varies.
func (c *speedCase) hasApps() bool { return c.subject.client.isApp() || c.bystander.client.isApp() }

// addSubnetsAndClients writes the subnets, the topic and the groups. The subject's subnet is the slowed one more often,
// because a slow subject can hide the harm.
func (c *speedCase) addSubnetsAndClients() {
	slowedSubnet := harness.Pick(c.rand, speedDC, speedDC, speedDC, speedOffice)
	for _, subnet := range []speedSubnet{speedDC, speedOffice} {
		keys := []string{fmt.Sprintf("cidr: [%s, %q]", subnet.cidr(false), subnet.cidr(true))}
		if c.slowed && subnet == slowedSubnet {
			keys = append(keys, c.slowLink())
		}
		c.file.subnets = append(c.file.subnets, subnet.name+": "+flowMap(keys...))
	}
	c.file.topics = []string{"t: {}"}
	for _, group := range c.groups() {
		c.file.clients = append(c.file.clients, group.entry(c.slowed))
	}
}

func (c *speedCase) slowLink() string {
	if c.variant == variantLoss {
		return "link: {rtt: 150ms, loss: 1%}"
	}
	return "link: {rtt: 150ms}"
}
