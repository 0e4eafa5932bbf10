package gates

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// This file draws the changes that treat the two address families of a group differently.

// gateManyDraws applications of librdkafka all miss a family in at most one run of 256.
const gateManyDraws = 8

// drawSmallOrLargeCount often makes the group so small that it need not use both families.
func (g *gate) drawSmallOrLargeCount() {
	g.group.count = harness.Pick(g.rand, 1, 1, 2, 3, gateManyDraws, gateManyDraws)
}

// drawHarmedFamily returns the family in which the harmful file is wrong. The group need not use it: the real clients
// may, so the run must then end without a verdict.
func (g *gate) drawHarmedFamily() gateFamily {
	used := g.usedFamilies()
	harmed := harness.Pick(g.rand, slices.Concat(g.families, used)...)
	g.missesHarm = g.harmful && !slices.Contains(used, harmed)
	g.mayMissFamily = g.harmful && g.drawsFamily() && g.group.count < gateManyDraws
	return harmed
}

// oneOrBoth returns one family in the harmful file, and both in its twin.
func (g *gate) oneOrBoth(one gateFamily) gateFamilies {
	if g.harmful {
		return gateFamilies{one}
	}
	return g.families
}

// drawFamilyACL has an ALLOW that forgets one family, or a DENY that hits one. The twin allows both, or denies another
// subnet.
func (g *gate) drawFamilyACL() {
	g.drawGroup(slices.Concat(gateProducers, gateConsumers))
	g.drawSmallOrLargeCount()
	harmed := g.drawHarmedFamily()
	needed := g.neededPermissions()
	target := harness.Pick(g.rand, needed...)
	g.cause = target.cause("acl")
	g.addAuthorizer(slices.DeleteFunc(needed, func(p gatePermission) bool { return p == target }))
	g.drawConnectionForm(true)
	if g.oneIn(3) {
		g.form = formFromStart
	}
	// Only one client may be in that family, so no bound tolerates a share.
	bounds := []gateBound{{assert: "denied: 0"}}
	if g.form != formRestart {
		bounds = append(bounds, gateBound{assert: "errors: 0"})
	}
	if g.group.client.isApp() {
		bounds = append(bounds, g.healthBounds()...)
	}

	var removed, added []string
	if g.oneIn(2) {
		g.variant = "ALLOW"
		added = target.aclsFor("ALLOW", g.oneOrBoth(harmed.other()).each(g.drawRange()))
		removed = []string{target.acl("ALLOW")}
	} else {
		g.variant = "DENY"
		g.file.acls = append(g.file.acls, target.acl("ALLOW"))
		added = target.aclsFor("DENY", []string{g.either(g.drawRange()(harmed), harmed.office)})
	}
	if g.form == formFromStart {
		g.file.acls = append(g.file.acls, added...)
		g.addStart(bounds)
		return
	}
	g.file.acls = append(g.file.acls, removed...)
	g.addChange(bounds, aclAction(added, removed))
}

// drawFamilyLockout expects that the group is kept out, by a DENY or a per-IP override of 0 that forgets one family. The
// twin has it for both.
func (g *gate) drawFamilyLockout() {
	clients := gateClients
	byACL := g.oneIn(2)
	if byACL {
		clients = slices.Concat(gateProducers, gateConsumers)
	}
	g.drawGroup(clients)
	g.drawSmallOrLargeCount()
	closed := g.oneOrBoth(g.drawHarmedFamily().other())
	g.form = harness.Pick(g.rand, formReconnect, formFromStart)
	client := g.group.client

	var action, conditions string
	var setup *[]string
	var entries []string
	if byACL {
		g.variant = "DENY"
		needed := g.neededPermissions()
		g.addAuthorizer(needed)
		g.cause = needed[0].cause("allow")
		setup, entries = &g.file.acls, needed[0].aclsFor("DENY", closed.each(g.drawRange()))
		action = aclAction(entries, nil)
		conditions = "orders.denied: 100%"
		if !g.harmful && !client.isApp() && g.group.count == 1 {
			g.mayMissFamily = true // one of the DENYs covers no client
		}
		if client.isApp() {
			conditions = `orders.denied: "> 0", orders.` + harness.Pick(g.rand, "working", "records") + ": 0"
		}
	} else {
		g.variant = "override"
		g.moveBehindNAT()
		g.cause = harness.Cause{Kind: "room", By: perIPOverrides}
		setup, entries = &g.file.config, []string{perIPOverrides + ": " + closed.overrides("0")}
		action = g.configAction(entries[0])
		conditions = "orders." + client.health() + ": 0"
	}
	if client.consumes() {
		conditions += `, feeder.records: "> 0"`
	}

	check := g.boundKeys(gateBound{assert: conditions})
	g.causeSteps = 0 // no step has let the clients in
	if g.form == formFromStart {
		*setup = append(*setup, entries...)
		g.changeStep = 1
		g.file.addStep("connect: "+g.allGroups(), check)
		return
	}
	g.addHealthyStart()
	g.changeStep = len(g.file.steps) + 1
	g.file.addStep(action)
	g.addReconnect(check)
}

// drawFamilyLimit leaves too few connections, or too few new ones, to the group's address in one family.
func (g *gate) drawFamilyLimit() {
	g.drawGroup(gateClients)
	draws := []func(){g.drawFamilyOverride, g.drawFamilyException, g.drawFamilyQuota}
	if g.real && g.drawsFamily() { // it soon gets in by its other family, and no metric shows what was refused
		draws = draws[:2]
	}
	harness.Pick(g.rand, draws...)()
}

// drawFamilyOverride refuses all connections from one address. The twin has room at both.
func (g *gate) drawFamilyOverride() {
	g.variant = "override"
	g.drawSmallOrLargeCount()
	g.moveBehindNAT()
	harmed := g.drawHarmedFamily()
	overrides := g.families.overrides("100")
	if g.harmful || g.drawsFamily() {
		overrides = gateFamilies{harmed}.overrides("0")
	}
	g.cause = harness.Cause{Kind: "limit", By: perIPOverrides}
	g.addAddressLimits(harmed.nat, perIPOverrides+": "+overrides)
}

// drawFamilyException sets a per-IP limit, with an exception that forgets one address. The twin has one for both.
func (g *gate) drawFamilyException() {
	const limit = 5 // enough for the feeder, and for the lab's own connections
	g.variant = "exception"
	g.group.count = limit + 1
	g.fillEachAddress()
	harmed := g.drawHarmedFamily()
	excepted := g.families
	if g.harmful || g.drawsFamily() {
		excepted = gateFamilies{harmed.other()}
	}
	g.hasException = true
	g.cause = harness.Cause{Kind: "limit", By: perIPLimit}
	g.addAddressLimits(harmed.nat, fmt.Sprintf("%s: %d", perIPLimit, limit), perIPOverrides+": "+excepted.overrides("100"))
}

// addAddressLimits adds configs that keep clients out at one address, as a change or from the start.
func (g *gate) addAddressLimits(address string, configs ...string) {
	g.drawConnectionForm(!g.drawsFamily()) // its backoff grows during a restart, and each wrong draw would add all of it
	if g.oneIn(3) {
		g.form = formFromStart
	}
	bounds := g.fallbackBounds(address)
	if g.form == formFromStart {
		g.file.config = append(g.file.config, configs...)
		g.addStart(bounds)
		return
	}
	g.addChange(bounds, g.configAction(joinEntries(configs...)))
}

// fallbackBounds returns the bounds that a group breaks if one family is not served. That does not harm a group that can
// fall back, so its twin has the same brokers, and its harmful file pins it to the origin in that family.
func (g *gate) fallbackBounds(origin string) []gateBound {
	if !g.drawsFamily() {
		return g.healthBounds()
	}
	if g.harmful {
		g.group.origin = fmt.Sprintf("from: %q", origin)
	}
	g.mayMissFamily = !g.harmful && g.group.count < gateManyDraws // it may never try that family
	g.timeout = time.Minute                                       // for eleven wrong draws in a row, with a backoff of up to 10 s
	return []gateBound{{until: g.allHealthy()}}
}

// drawFamilyQuota gives one address a connection rate below its need. The twin gives both a high one.
func (g *gate) drawFamilyQuota() {
	g.variant = "quota"
	g.prepareConnectionRate()
	g.fillEachAddress()
	limited := g.oneOrBoth(g.drawHarmedFamily())
	bounds := g.connectionRateBounds()
	if g.drawsFamily() { // it soon gets in by its other family
		g.form = formReconnect
		bounds = []gateBound{{assert: "refused: 0"}}
	}
	g.addAddressRates(bounds, limited)
}

// drawFamilyListener binds the group's listener to the broker's address of one family. The twin serves the one that Java
// uses, or both for clients without an application.
func (g *gate) drawFamilyListener() {
	g.drawGroup(gateClients)
	g.drawSmallOrLargeCount()
	g.form = formFromStart
	g.cause = harness.Cause{Kind: "address", By: "listeners"}
	unserved := g.usedFamilies()[0] // Java never needs its other family
	if !g.group.client.isJava() {
		unserved = g.drawHarmedFamily()
	}
	host := unserved.other().broker
	switch {
	case g.harmful || g.drawsFamily():
	case g.group.client.isJava():
		host = unserved.broker
	default:
		host = ""
	}

	var listeners []string
	for _, name := range gateListeners {
		own := ""
		if name == g.group.listener {
			own = host
		}
		listeners = append(listeners, fmt.Sprintf("%s://%s:%d", name, own, gatePorts[name]))
	}
	addresses := g.families.list(func(f gateFamily) string { return strings.Trim(f.broker, "[]") })
	g.file.broker = fmt.Sprintf("addresses: %s, listeners: %q", addresses, strings.Join(listeners, ","))
	bounds := g.fallbackBounds(unserved.dc)
	g.mayMissFamily = false // no rule needs both families tried
	g.addStart(bounds)
}
