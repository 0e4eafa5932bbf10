package gates

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// topicACL returns an ACL on the topic, for every principal that connects from the host.
func topicACL(permission, operation, host string) string {
	return fmt.Sprintf(`{principal: "User:*", host: %q, operation: %s, resource: "Topic:t", permission: %s}`,
		host, operation, permission)
}

// addACLs gives the broker an authorizer with these ACLs. Everyone may use the consumer groups.
func (c *speedCase) addACLs(acls ...string) {
	c.file.config = append(c.file.config, gateAuthorizer)
	c.file.acls = acls
	for _, group := range c.groups() {
		if group.client.isApp() && group.client.consumes() {
			acl := gatePermission{"*", "READ", "Group:" + group.name}.acl("ALLOW")
			c.file.acls = append(c.file.acls, acl)
		}
	}
}

// operation returns the operation on the topic that the group needs.
func (g speedGroup) operation() string {
	if g.client.produces() {
		return "WRITE"
	}
	return "READ"
}

// drawIPv6Readers allows the topic to all IPv4 addresses, and has readers on IPv6. The twin allows them too.
func (c *speedCase) drawIPv6Readers() {
	c.drawSubject(gateConsumers)
	c.subject.ipv6, c.subject.isDualStack = true, false
	c.bystander.ipv6, c.bystander.isDualStack = false, false
	acls := []string{topicACL("ALLOW", "ALL", "0.0.0.0/0")}
	host := harness.Pick(c.rand, "::/0", speedDC.cidr(true))
	if !c.harmful {
		acls = append(acls, topicACL("ALLOW", "READ", host))
	}
	c.addACLs(acls...)
	c.expectNoErrors("denied", "errors")
	c.goals = append(c.goals, c.subject.condition("records", "> 0"))
}

// drawMissingAllow lets the subject only describe the topic. The twin lets it read or write.
func (c *speedCase) drawMissingAllow() {
	c.drawSubject(speedRecordClients)
	var acls []string
	for _, host := range c.bystander.ranges() {
		acls = append(acls, topicACL("ALLOW", "ALL", host))
	}
	for _, host := range c.subject.ranges() {
		acls = append(acls, topicACL("ALLOW", c.either("DESCRIBE", c.subject.operation()), host))
	}
	c.addACLs(acls...)
	c.expectNoErrors("denied", "errors")
	c.goals = append(c.goals, c.subject.condition("records", "> 0"))
}

// drawWideDeny denies a range that includes the last client of the subject. The twin's range ends before that client.
func (c *speedCase) drawWideDeny() {
	c.drawSubject(speedRecordClients)
	c.setLastClientApart()
	narrow := c.subject.address(64) + "/28"
	wide := c.subject.address(64) + "/26"
	if c.subject.ipv6 {
		narrow = c.subject.address(80) + "/124"
		wide = c.subject.address(80) + "/121"
	}
	c.addACLs(topicACL("ALLOW", "ALL", "*"))
	c.deny = topicACL("DENY", c.subject.operation(), c.either(wide, narrow))
	c.expectNoErrors("denied", "errors")
}

// drawNarrowDeny has a DENY that misses all guests, or the last one. The twin denies their whole subnet.
func (c *speedCase) drawNarrowDeny() {
	c.keepsOut = true
	c.servesSome = false
	c.drawSubject(speedRecordClients)
	c.subject.isDualStack = false // the DENY may be for their other family
	guests := c.subject
	denied := guests.condition("denied", "> 0")
	missed := speedDC.cidr(!guests.ipv6)
	if guests.client.produces() && c.oneIn(2) {
		c.setLastClientApart()
		missed = speedDC.ipv4Prefix + "0/27"
		if guests.ipv6 {
			missed = speedDC.ipv6Prefix + "/123"
		}
		c.bounds = []string{joinEntries(denied, guests.condition("records", 0))}
	} else {
		c.goals = []string{denied}
		c.bounds = []string{denied, guests.condition("errors", ">= 1")}
	}
	if guests.client.isApp() {
		c.bounds = append(c.bounds, guests.condition("working", 0))
	}
	c.addACLs(topicACL("ALLOW", "ALL", "*"))
	c.deny = topicACL("DENY", guests.operation(), c.either(missed, speedDC.cidr(guests.ipv6)))
}

// setLastClientApart gives the subject's last client the host number 99, and the others numbers from 10.
func (c *speedCase) setLastClientApart() {
	var addresses []string
	for i := range c.subject.count - 1 {
		addresses = append(addresses, strconv.Quote(c.subject.address(10+i)))
	}
	addresses = append(addresses, strconv.Quote(c.subject.address(99)))
	c.subject.origin = "addresses: [" + strings.Join(addresses, ", ") + "]"
}

// drawLargeRecords makes the broker refuse the subject's records. The twin's limit has room for them.
func (c *speedCase) drawLargeRecords() {
	c.drawSubject(gateProducers)
	c.subject.otherKey = "record-size: 3KiB"
	c.config = "message.max.bytes: " + c.either("2500", "500000")
	c.expectNoErrors("errors")
	c.goals = append(c.goals, c.subject.condition("records", 3*c.subject.count))
}

// expectNoErrors offers the conditions which say that the subject's requests succeed. The metrics count its errors.
func (c *speedCase) expectNoErrors(metrics ...string) {
	for _, metric := range metrics {
		c.bounds = append(c.bounds, c.subject.condition(metric, 0), c.subject.condition(metric, "< 1%"))
	}
	if c.subject.client.isApp() {
		c.goals = c.subject.allServed()
		c.bounds = slices.Concat(c.bounds, c.goals)
	}
}

// drawWrongPassword gives the subject a mistyped password. The twin has the right one.
func (c *speedCase) drawWrongPassword() {
	c.drawSubjectWithPassword(c.either("mistyped", "alice-secret"))
	c.expectNoLockout()
	c.nodeBounds = nil // the broker serves a connection until its login has failed
	if c.subject.client.isApp() {
		c.bounds = append(c.bounds, c.subject.condition("errors", 0))
	} else {
		c.bounds = append(c.bounds, c.subject.condition("failed", 0), c.subject.condition("failed", "< 1%"))
	}
}

// drawValidPassword leaves a valid password to guests that should be kept out. The twin's is wrong.
func (c *speedCase) drawValidPassword() {
	c.keepsOut = true
	c.servesSome = false
	c.drawSubjectWithPassword(c.either("alice-secret", "revoked"))
	failures := c.subject.condition("failed", "> 0")
	if c.subject.client.isApp() {
		failures = c.subject.condition("errors", "> 0")
	}
	noneServed := c.subject.condition(c.subject.client.health(), 0)
	c.goals = []string{failures}
	c.bounds = []string{noneServed, noneServed, failures}
}

func (c *speedCase) drawSubjectWithPassword(password string) {
	c.drawSubject(gateClients)
	c.subject.listener = harness.Pick(c.rand, "SASL_PLAINTEXT", "SASL_SSL")
	c.subject.otherKey = "password: " + password
}
