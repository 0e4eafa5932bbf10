package gates

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// speedCheck holds the conditions of the step that tells the harmful file from its twin.
type speedCheck struct{ until, assert []string }

// covers reports whether a condition names the group.
func (s speedCheck) covers(group *speedGroup) bool {
	return slices.ContainsFunc(slices.Concat(s.until, s.assert), func(condition string) bool {
		return strings.HasPrefix(condition, group.name+".")
	})
}

// addSteps writes perhaps a change, then the step that connects and checks all groups, and perhaps a last disconnect.
func (c *speedCase) addSteps() {
	hasChange := c.oneIn(3) && (c.config != "" || c.deny != "")
	switch {
	case hasChange:
		c.addChange()
	case c.config != "":
		c.file.config = append(c.file.config, c.config)
	case c.deny != "":
		c.file.acls = append(c.file.acls, c.deny)
	}
	if c.variant == variantWorkers { // after the change, which the crowd has to meet too
		c.addCrowd()
	}

	// After a change, the broker may still count the connections that were just closed.
	check := c.drawCheck(!hasChange && !c.hasApps())
	for _, group := range c.groups() {
		if !check.covers(group) {
			check.assert = append(check.assert, harness.Pick(c.rand, group.allServed()...))
		}
	}
	c.file.addStep(c.onAllGroups("connect"),
		mapIfSet("until", check.until...), mapIfSet("assert", check.assert...), c.timeout())

	if c.oneIn(3) {
		c.file.addStep(harness.Pick(c.rand, c.onAllGroups("disconnect"), "disconnect: "+c.subject.name))
	}
}

// addChange connects the groups to a healthy broker, makes the change, and disconnects them so that they can meet it.
// The change may also come after the disconnect.
func (c *speedCase) addChange() {
	var served []string
	for _, group := range c.groups() {
		served = append(served, harness.Pick(c.rand, group.allServed()...))
	}
	c.file.addStep(c.onAllGroups("connect"), mapIfSet("until", served...), c.timeout())

	actions := []string{c.drawChangeAction(), c.onAllGroups("disconnect")}
	if c.oneIn(3) {
		slices.Reverse(actions)
	}
	for _, action := range actions {
		c.file.addStep(action)
	}
}

// drawChangeAction returns the action that applies the DENY or the config. A restart of Kafka would take too long.
func (c *speedCase) drawChangeAction() string {
	switch {
	case c.deny != "":
		return fmt.Sprintf("acls: {add: [%s]}", c.deny)
	case c.oneIn(3) || c.variant == variantKafka:
		return fmt.Sprintf("config: {broker1: {%s}}", c.config)
	default:
		return fmt.Sprintf("restart: broker1, with: {config: {%s}}", c.config)
	}
}

// drawCheck draws how the step ends, and which condition names the harm, if any does.
func (c *speedCase) drawCheck(mayCountConnections bool) speedCheck {
	switch {
	case mayCountConnections && len(c.nodeBounds) > 0 && c.oneIn(2):
		return c.drawNodeCheck()
	case !c.keepsOut && c.oneIn(4):
		return c.drawCheckWithoutBound()
	case len(c.goals) > 0 && c.oneIn(5):
		return speedCheck{until: []string{harness.Pick(c.rand, c.goals...)}}
	default:
		return speedCheck{until: []string{c.drawEarlyEnd()}, assert: []string{harness.Pick(c.rand, c.bounds...)}}
	}
}

// drawNodeCheck leaves the harm to a metric of the broker or the kernel. Its until allows unserved clients.
func (c *speedCase) drawNodeCheck() speedCheck {
	return speedCheck{
		until:  []string{c.subject.condition("connected", ">= 1")},
		assert: []string{harness.Pick(c.rand, c.nodeBounds...)},
	}
}

// drawCheckWithoutBound covers the subject with a condition that neither names the harm nor allows it. Only what is
// unchecked keeps the harmful file from passing.
func (c *speedCase) drawCheckWithoutBound() speedCheck {
	subject := c.subject
	switch {
	case subject.client.isApp():
		started := subject.condition("attempts", ">= 1")
		return speedCheck{until: []string{c.drawBystanderEnd()}, assert: []string{started}}
	case c.locksOut || c.oneIn(3):
		return speedCheck{until: []string{c.drawBystanderEnd()}, assert: []string{subject.condition("dropped", 0)}}
	default:
		return speedCheck{until: []string{harness.Pick(c.rand, subject.allServed()...)}}
	}
}

// drawEarlyEnd returns an until that can hold while clients of the subject are still connecting.
func (c *speedCase) drawEarlyEnd() string {
	switch {
	case c.servesSome && c.oneIn(3):
		return c.subject.condition(c.subject.client.health(), harness.Pick(c.rand, ">= 1", "> 0", ">= 25%"))
	case !c.hasApps() && c.oneIn(3):
		return fmt.Sprintf(`connected: ">= %d"`, c.bystander.count)
	default:
		return c.drawBystanderEnd()
	}
}

// drawBystanderEnd returns an until that the bystander ends alone. A count of traffic is exact, so that readings can
// step over it.
func (c *speedCase) drawBystanderEnd() string {
	bystander := c.bystander
	ends := bystander.allServed()
	traffic := bystander.count + 1 + c.rand.IntN(4)
	if bystander.client != "idle" {
		ends = append(ends, bystander.condition("responses", traffic))
	}
	if bystander.client.produces() {
		ends = append(ends, bystander.condition("records", traffic), bystander.condition("records", traffic))
	}
	if bystander.client.consumes() {
		ends = append(ends, bystander.condition("records", "> 0"))
	}
	return harness.Pick(c.rand, ends...)
}

// onAllGroups returns the action connect or disconnect for all groups.
func (c *speedCase) onAllGroups(action string) string {
	var names []string
	for _, group := range c.groups() {
		names = append(names, group.name)
	}
	return fmt.Sprintf("%s: [%s]", action, strings.Join(names, ", "))
}

// timeout returns the key timeout. Slowed clients need up to 5 s, and more with a new JVM or a lost packet.
func (c *speedCase) timeout() string {
	if c.variant == variantPlain || c.variant == variantWorkers {
		return "timeout: 10s"
	}
	return "timeout: 18s"
}
