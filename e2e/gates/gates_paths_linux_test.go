package gates

import (
	"cmp"
	"fmt"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// drawLostPath takes away the group's only path to its broker. In the twin the group has a second path, or the fault
// hits another node or subnet.
func (g *gate) drawLostPath() {
	g.drawGroup(gateClients)
	fault := harness.Pick(g.rand, "stop", "kill", "pause", "cut", "loss")
	silent := fault != "stop" && fault != "kill" // no connection is closed
	client := g.group.client
	if silent && client == "idle" { // only a new connection meets the fault
		g.drawConnectionForm(false)
	} else {
		g.drawForm([]gateForm{formLongWait, formLongWait, formReconnect}, formShortWait, formNoCondition, formLastStep)
	}
	if g.form == formLongWait && silent && !client.isApp() {
		g.group.otherKeys = []string{"request-timeout: 4s"}
	}

	var action string
	failsOver := false
	g.addSubnet("office", func(f gateFamily) string { return f.office }, "link: {}")
	subnet := g.either("dc", "office")
	switch fault {
	case "cut":
		action = fmt.Sprintf("cut: [%s, broker1]", subnet)
		g.cause = harness.Cause{Kind: "network", By: "broker1,dc"}
	case "loss":
		g.group.link = cmp.Or(g.group.link, "loss: 0%")
		action = fmt.Sprintf("link: {%s: {loss: 100%%}}", subnet)
		g.cause = harness.Cause{Kind: "network", By: "dc"}
	default:
		var node string
		node, failsOver = g.drawLostNode(!silent && g.form.triesChange())
		action = fault + ": " + node
		g.cause = harness.Cause{Kind: "node", By: node}
	}

	bounds := g.lostPathBounds(silent, failsOver)
	if g.form == formShortWait {
		g.wait = time.Second
		g.group.every = 200 * time.Millisecond
		for i, bound := range bounds {
			bounds[i] = gateBound{assert: joinEntries(bound.until, bound.assert)}
		}
	}
	g.addChange(bounds, action)
}

// drawLostNode adds a second broker or two load balancers, and returns the node that the fault hits. If the twin's
// group fails over, it uses both nodes and loses the first. Otherwise the twin loses the node that it does not use.
func (g *gate) drawLostNode(mayFailOver bool) (node string, failsOver bool) {
	first := "broker1"
	second := "broker2"
	failsOver = mayFailOver && !g.group.client.isApp() // an application goes to the advertised address
	if g.onKafka || g.oneIn(2) {                       // a second Kafka would be another JVM
		first = "lb1"
		second = "lb2"
		g.file.addBalancers(g.group.listener, first)
	} else {
		g.file.nodes = []string{"broker2: {kind: broker}"}
		failsOver = failsOver && !g.group.client.hasRecords() // the brokers share no records
	}
	g.group.to = first
	if !failsOver {
		return g.either(first, second), false
	}
	g.group.to = g.either(first, fmt.Sprintf("[%s, %s]", first, second))
	return first, true
}

// lostPathBounds returns the bounds that a group without a path breaks.
func (g *gate) lostPathBounds(silent, failsOver bool) []gateBound {
	client := g.group.client
	bounds := g.healthBounds()
	if client != "idle" {
		bounds = append(bounds,
			gateBound{assert: g.allHealthy() + ", errors: 0"},
			gateBound{until: g.atLeast("responses", g.group.count)},
		)
	}
	if client.hasRecords() {
		bounds = append(bounds, gateBound{until: g.atLeast("records", 1)}, gateBound{assert: g.atLeast("records", 1)})
	}
	switch {
	case client.isApp():
		bounds = append(bounds, g.latencyBound())
	case g.form != formLongWait || failsOver: // the twin loses connections too, or the old ones are gone
	case silent:
		bounds = append(bounds, g.noneOrFew("timeouts"))
	default:
		bounds = append(bounds, g.noneOrFew("dropped"))
	}
	return bounds
}
