package gates

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// drawLowAddressLimit refuses clients behind NAT. The twin has room for all.
func (c *speedCase) drawLowAddressLimit() {
	c.drawSubject(gateClients)
	c.config = c.drawAddressLimit(c.either(c.tooFewSlots(), "100"))
	c.expectNoLockout()
	if c.variant != variantReal || !c.subject.client.isApp() {
		c.bounds = append(c.bounds, c.subject.condition("refused", 0), c.subject.condition("refused", "< 1%"))
	}
}

// drawLowTLSLimit makes TLS clients wait for a slot. The twin has room for all.
func (c *speedCase) drawLowTLSLimit() {
	c.drawSubject(gateClients)
	c.config = c.drawTLSLimit(c.either(c.tooFewSlots(), "100"))
	c.expectNoLockout()
	if !c.subject.client.isApp() {
		c.bounds = append(c.bounds, c.subject.condition("waiting", 0))
	}
}

// drawHighAddressLimit sets a limit for guests behind NAT that is ten times too high. The twin refuses some of them.
func (c *speedCase) drawHighAddressLimit() {
	c.keepsOut = true
	c.drawSubject(speedPlainClients)
	limit := 1 + c.rand.IntN(2)
	excess := 1 + c.rand.IntN(2)
	c.subject.count = limit + excess
	c.config = c.drawAddressLimit(c.either(strconv.Itoa(10*limit), strconv.Itoa(limit)))
	c.expectLimitHolds(limit)
	refused := c.subject.condition("refused", "> 0")
	if c.subject.reconnect == "" {
		refused = c.subject.condition("refused", excess)
	}
	c.goals = append(c.goals, refused)
	c.bounds = append(c.bounds, refused)
}

// drawHighTLSLimit sets a limit for TLS guests that is ten times too high. The twin makes one of them wait. A second
// one would never start, because the waiting client holds up "parallel: 1".
func (c *speedCase) drawHighTLSLimit() {
	c.keepsOut = true
	c.drawSubject(speedPlainClients)
	limit := 1 + c.rand.IntN(3)
	c.subject.count = limit + 1
	c.config = c.drawTLSLimit(c.either(strconv.Itoa(10*limit), strconv.Itoa(limit)))
	c.expectLimitHolds(limit)
	c.bounds = append(c.bounds, c.subject.condition("waiting", ">= 1"))
}

// tooFewSlots returns a limit that keeps at least one client of the subject out.
func (c *speedCase) tooFewSlots() string { return strconv.Itoa(c.subject.count - 1) }

// drawAddressLimit puts the subject behind one address, and returns a config that limits it. An application needs
// several connections, so a bystander with applications gets no limit.
func (c *speedCase) drawAddressLimit(limit string) string {
	address := c.subject.address(7)
	c.subject.origin = fmt.Sprintf("from: %q", address)
	if c.oneIn(2) && len(c.groups()) == 2 && !c.bystander.client.isApp() { // a feeder could share an address
		return "max.connections.per.ip: " + limit
	}
	return fmt.Sprintf(`max.connections.per.ip.overrides: "%s:%s"`, address, limit)
}

// drawTLSLimit makes the subject the only group with TLS, and returns a config that limits it.
func (c *speedCase) drawTLSLimit(limit string) string {
	c.subject.listener = harness.Pick(c.rand, "SSL", "SASL_SSL")
	c.bystander.listener = harness.Pick(c.rand, "PLAINTEXT", "SASL_PLAINTEXT")
	if c.oneIn(2) && c.variant != variantKafka {
		return "max.ssl.connections: " + limit
	}
	return fmt.Sprintf("listener.name.%s.max.connections: %s", strings.ToLower(c.subject.listener), limit)
}

// expectNoLockout offers the conditions which say that nobody is kept out.
func (c *speedCase) expectNoLockout() {
	c.locksOut = true
	c.goals = c.subject.allServed()
	c.bounds = c.subject.allServed()
	c.nodeBounds = []string{fmt.Sprintf("broker1.%s: %d", c.drawConnectionMetric(), c.clientCount())}
}

// expectLimitHolds offers the conditions which say that only so many clients of the subject get in.
func (c *speedCase) expectLimitHolds(limit int) {
	exact := c.subject.condition("connected", limit)
	c.goals = []string{exact}
	c.bounds = []string{
		exact,
		c.subject.condition("connected", fmt.Sprintf("<= %d", limit)),
		c.subject.condition("connected", "< 100%"),
	}
	most := c.clientCount() - c.subject.count + limit
	metric := harness.Pick(c.rand, c.drawConnectionMetric(), "kernel.served.max")
	c.nodeBounds = []string{fmt.Sprintf(`broker1.%s: "<= %d"`, metric, most)}
}

// drawConnectionMetric returns a metric of the connections that the broker serves.
func (c *speedCase) drawConnectionMetric() string {
	if c.oneIn(2) && c.variant != variantKafka {
		return "broker.connections"
	}
	return "kernel.served"
}
