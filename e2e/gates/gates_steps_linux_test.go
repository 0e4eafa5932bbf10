package gates

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// gateForm is the form of the steps from the change on.
type gateForm string

// These forms try the change.
const (
	formReconnect gateForm = "disconnect and connect"
	formRestart   gateForm = "restart"
	formLongWait  gateForm = "long wait"
	formFromStart gateForm = "part of the setup"
)

// These forms leave a step out.
const (
	formNoReconnect gateForm = "no reconnect"
	formShortWait   gateForm = "short wait"
	formNoCondition gateForm = "reconnect without a condition"
	formLastStep    gateForm = "change as the last step"
	formRepaired    gateForm = "repaired before a condition"
)

func (f gateForm) triesChange() bool {
	return f == formReconnect || f == formRestart || f == formLongWait || f == formFromStart
}

// gateBound holds conditions that the twin meets, and that the harmful change breaks once it is tried. A bound without
// an until is asserted after a wait.
type gateBound struct{ until, assert string }

// drawForm draws one of the full forms for two of three seeds, and otherwise one of the short forms.
func (g *gate) drawForm(full []gateForm, short ...gateForm) {
	g.form = harness.Pick(g.rand, full...)
	if g.oneIn(3) {
		g.form = harness.Pick(g.rand, short...)
	}
}

// drawConnectionForm draws the form for a change that only a new connection meets.
func (g *gate) drawConnectionForm(restartTriesIt bool) {
	full := []gateForm{formReconnect}
	if restartTriesIt && !g.onCluster {
		full = append(full, formRestart)
	}
	g.drawForm(full, formNoReconnect, formNoReconnect, formNoCondition, formLastStep)
	if g.form == formRestart && g.onKafka { // the clients' backoff has grown while Kafka started
		g.timeout = 20 * time.Second
		g.wait = 15 * time.Second
	}
}

// allGroups returns the groups as the value of connect or disconnect.
func (g *gate) allGroups() string {
	if g.group.client.consumes() {
		return "[orders, feeder]"
	}
	return "orders"
}

// allHealthy returns the condition that every client is connected or works, as a count or as a share.
func (g *gate) allHealthy() string {
	count := g.group.count
	if g.group.client.consumes() {
		count++
	}
	return g.group.client.health() + ": " + harness.Pick(g.rand, strconv.Itoa(count), "100%")
}

// healthBounds returns the bounds that any change breaks if it keeps half of the group from working.
func (g *gate) healthBounds() []gateBound {
	return []gateBound{
		{until: g.allHealthy()},
		{assert: g.allHealthy()},
		{until: g.group.client.health() + `: ">= 90%"`},
	}
}

// noneOrFew returns a bound on a counter of faults, as a count or as a share.
func (g *gate) noneOrFew(metric string) gateBound {
	return gateBound{assert: metric + ": " + harness.Pick(g.rand, "0", "0", `"< 1%"`, `"< 5%"`)}
}

// latencyBound returns a bound on the time to be admitted or to deliver, which ends within the gate's wait.
func (g *gate) latencyBound() gateBound {
	metric := "admission"
	if g.group.client.isApp() {
		metric = "delay"
	}
	limit := (g.wait * 2 / 3).Round(time.Second)
	return gateBound{assert: fmt.Sprintf(`%s.%s: "< %v"`, metric, harness.Pick(g.rand, "max", "p99"), limit)}
}

// atLeast returns the condition that the group has this many records or responses, and its feeder any.
func (g *gate) atLeast(metric string, n int) string {
	if g.group.client.consumes() {
		return fmt.Sprintf(`orders.%[1]s: ">= %[2]d", feeder.%[1]s: "> 0"`, metric, n)
	}
	return fmt.Sprintf(`%s: ">= %d"`, metric, n)
}

// boundKeys returns the keys of a step that waits and checks the bound.
func (g *gate) boundKeys(bound gateBound) string {
	if bound.until == "" {
		return joinEntries("for: "+g.wait.String(), mapIfSet("assert", bound.assert))
	}
	return joinEntries(mapIfSet("until", bound.until), "timeout: "+g.timeout.String(), mapIfSet("assert", bound.assert))
}

// addHealthyStart adds the step that connects all groups.
func (g *gate) addHealthyStart() {
	g.file.addStep("connect: "+g.allGroups(), mapIfSet("until", g.allHealthy()), "timeout: 1m")
}

// addStart adds the steps for a change that is part of the setup: all groups connect, and must meet one of the bounds.
func (g *gate) addStart(bounds []gateBound) {
	g.changeStep = len(g.file.steps) + 1
	g.causeSteps = 0
	bound := harness.Pick(g.rand, bounds...)
	if bound.until != "" {
		g.file.addStep("connect: "+g.allGroups(), g.boundKeys(bound))
		return
	}
	g.file.addStep("connect: "+g.allGroups(), g.boundKeys(gateBound{until: g.allHealthy(), assert: bound.assert}))
	g.file.addStep(g.boundKeys(bound))
}

// addChange adds the healthy start, a step for each action of the change, and the steps of the gate's form.
func (g *gate) addChange(bounds []gateBound, actions ...string) {
	g.addHealthyStart()
	g.changeStep = len(g.file.steps) + 1
	if g.form == formNoReconnect {
		g.wait = 3 * time.Second
	}
	conditions := g.boundKeys(harness.Pick(g.rand, bounds...))
	shortWait := harness.Pick(g.rand, "", "for: 2s")

	for _, action := range actions[:len(actions)-1] {
		g.file.addStep(action)
	}
	action := actions[len(actions)-1]
	switch g.form {
	case formReconnect:
		g.file.addStep(action)
		g.addReconnect(conditions)
	case formRestart:
		g.file.addStep(action)
		g.file.addStep("restart: broker1", conditions)
	case formNoCondition:
		g.file.addStep(action)
		g.addReconnect(harness.Pick(g.rand, shortWait, g.looseBound()))
	case formLastStep:
		g.file.addStep(action, shortWait)
	default:
		g.file.addStep(action, conditions)
	}
}

// looseBound returns the keys of a step whose condition also holds for the twin, and so expects no harm.
func (g *gate) looseBound() string {
	metric := harness.Pick(g.rand, "responses", "records", "errors", "denied")
	return joinEntries("for: 2s", mapIfSet("assert", "orders."+metric+`: "< 100000"`))
}

// addRepairedChange adds a change without a condition, its repair, and steps that find the clients healthy.
func (g *gate) addRepairedChange(change, repair string) {
	g.addHealthyStart()
	g.changeStep = len(g.file.steps) + 1
	g.file.addStep(change, "for: "+g.wait.String())
	g.file.addStep(repair)
	g.addReconnect(g.boundKeys(gateBound{until: g.allHealthy()}))
}

// addReconnect adds the steps that disconnect and connect all groups. The second has these keys.
func (g *gate) addReconnect(keys string) {
	g.file.addStep("disconnect: " + g.allGroups())
	g.file.addStep("connect: "+g.allGroups(), keys)
}

// addConfigChange is addChange for a broker config. It is set dynamically, or by the restart that also tries it.
func (g *gate) addConfigChange(bounds []gateBound, config string) {
	g.cause.By, _, _ = strings.Cut(config, ":")
	if g.onCluster || g.form != formRestart || g.oneIn(3) {
		g.addChange(bounds, g.configAction(config))
		return
	}
	g.addHealthyStart()
	g.changeStep = len(g.file.steps) + 1
	conditions := g.boundKeys(harness.Pick(g.rand, bounds...))
	g.file.addStep("restart: broker1", fmt.Sprintf("with: {config: {%s}}", config), conditions)
}
