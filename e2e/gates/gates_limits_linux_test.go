package gates

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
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
		"max.connections.per.ip: "+limit,
		fmt.Sprintf(`max.connections.per.ip.overrides: "%s:%s"`, gateAddress, limit),
	)
	perIP := strings.Contains(config, "per.ip")
	if perIP {
		g.group.from = gateAddress
	}
	bounds := g.healthBounds()
	if g.form != formRestart { // which refuses and delays clients by itself
		bounds = append(bounds, g.latencyBound())
		if perIP && !g.real {
			bounds = append(bounds, g.noneOrFew("refused"), g.noneOrFew("refused"))
		}
	}
	if perIP && g.removesException() {
		g.cause.By = "max.connections.per.ip"
		g.file.addStep(g.configAction(fmt.Sprintf(`%[1]s: %[2]s, %[1]s.overrides: "%[3]s:100"`, g.cause.By, limit, gateAddress)))
		g.addChange(bounds, g.configAction(g.cause.By+".overrides: "+harness.Pick(g.extras, `""`, `"10.1.0.8:100"`)))
		return
	}
	g.addConfigChange(bounds, config)
}

// drawConnectionRate admits one connection per second. The group needs at least 20, and the file allows it at most 9 s.
func (g *gate) drawConnectionRate() {
	g.drawGroup(gateClients)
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
	bounds := g.healthBounds()
	if g.form != formRestart {
		bounds = append(bounds, g.latencyBound(), g.latencyBound())
	}
	rate := g.either("1", "500")
	g.cause = harness.Cause{Kind: "rate", By: "connection_creation_rate"}
	switch harness.Pick(g.rand, "broker", "listener", "address") {
	case "broker":
		g.addConfigChange(bounds, "max.connection.creation.rate: "+rate)
	case "listener":
		g.addConfigChange(bounds, g.listenerConfig("max.connection.creation.rate: ")+rate)
	default:
		g.group.from = gateAddress
		quota := fmt.Sprintf("quota: {ip: %s, connection_creation_rate: %s}", gateAddress, rate)
		if !g.group.client.consumes() && g.removesException() { // a default would limit a feeder too
			quota = g.addQuotaException("ip", gateAddress, g.cause.By, rate)
		}
		g.addChange(bounds, quota)
	}
}
