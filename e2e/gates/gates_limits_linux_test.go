package gates

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const (
	perIPLimit     = "max.connections.per.ip"
	perIPOverrides = perIPLimit + ".overrides"
)

// listenerConfig returns the name of a config for the group's listener alone.
func (g *gate) listenerConfig(key string) string {
	return "listener.name." + strings.ToLower(g.group.listener) + "." + key
}

// drawConnectionLimit leaves slots for half of the clients. The twin has room for all.
func (g *gate) drawConnectionLimit() {
	g.drawGroup(gateClients)
	g.drawConnectionForm(true)
	g.cause.Kind = "limit"
	limit := g.either(strconv.Itoa(g.group.count/2), "100")
	config := harness.Pick(g.rand,
		"max.connections: "+limit,
		g.listenerConfig("max.connections: ")+limit,
		perIPLimit+": "+limit,
		perIPOverrides+": "+g.families.overrides(limit),
	)
	perIP := strings.Contains(config, "per.ip")
	if perIP {
		g.fillEachAddress()
	}
	bounds := g.healthBounds()
	if g.form != formRestart { // which refuses and delays clients by itself
		bounds = append(bounds, g.latencyBound())
		if perIP && !g.real {
			bounds = append(bounds, g.noneOrFew("refused"), g.noneOrFew("refused"))
		}
	}
	if perIP && g.removesException() {
		g.cause.By = perIPLimit
		g.file.addStep(g.configAction(joinEntries(perIPLimit+": "+limit, perIPOverrides+": "+g.families.overrides("100"))))
		others := harness.Pick(g.extras, "", g.families[0].neighbour+":100")
		g.addChange(bounds, g.configAction(fmt.Sprintf("%s: %q", perIPOverrides, others)))
		return
	}
	g.addConfigChange(bounds, config)
}

// drawConnectionRate admits one connection per second to the broker, to the listener, or from each address.
func (g *gate) drawConnectionRate() {
	g.drawGroup(gateClients)
	g.prepareConnectionRate()
	config := "max.connection.creation.rate: " + g.connectionRate()
	switch harness.Pick(g.rand, "broker", "listener", "address") {
	case "broker":
		g.addConfigChange(g.connectionRateBounds(), config)
	case "listener":
		g.addConfigChange(g.connectionRateBounds(), g.listenerConfig(config))
	default:
		g.fillEachAddress()
		g.addAddressRates(g.connectionRateBounds(), g.families)
	}
}

func (g *gate) connectionRate() string { return g.either("1", "500") }

// prepareConnectionRate makes the group need at least 20 connections, and allows it at most 9 s.
func (g *gate) prepareConnectionRate() {
	g.drawConnectionForm(!g.onKafka && !g.real) // their backoff after a restart could use up that time
	g.group.count = 20
	g.group.every = time.Second
	g.group.partitions = 1
	if g.real {
		g.group.count = 12 // each has a bootstrap connection too
	}
	if g.real && g.group.client.isJava() { // so many TLS handshakes would starve a new JVM
		g.group.listener = harness.Pick(g.rand, "PLAINTEXT", "SASL_PLAINTEXT")
	}
	g.timeout = g.wait
	g.file.config = append(g.file.config, "quota.window.num: "+harness.Pick(g.rand, "2", "3")) // 11 would admit 10 at once
	g.cause = harness.Cause{Kind: "rate", By: "connection_creation_rate"}
}

// connectionRateBounds returns the bounds that a group breaks if it has to wait for its connections.
func (g *gate) connectionRateBounds() []gateBound {
	bounds := g.healthBounds()
	if g.form != formRestart {
		bounds = append(bounds, g.latencyBound(), g.latencyBound())
	}
	return bounds
}

// addAddressRates adds a change that gives the rate to the group's addresses in these families.
func (g *gate) addAddressRates(bounds []gateBound, limited gateFamilies) {
	nat := func(f gateFamily) string { return f.nat }
	actions := quotaActions("ip", g.cause.By, g.connectionRate(), limited.each(nat))
	if !g.group.client.consumes() && g.removesException() { // a default would limit a feeder too
		g.addQuotaException("ip", g.cause.By, g.connectionRate(), g.families.each(nat)...)
		actions = quotaActions("ip", g.cause.By, "none", limited.each(nat))
	}
	g.causeSteps = len(actions)
	g.addChange(bounds, actions...)
}
