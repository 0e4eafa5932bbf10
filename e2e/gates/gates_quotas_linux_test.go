package gates

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// drawProducerQuota gives producers at most half of the bytes that they write.
func (g *gate) drawProducerQuota() {
	g.drawGroup(gateProducers)
	g.group.every = 100 * time.Millisecond
	g.drawByteRate("producer_byte_rate", g.group.every)
}

// drawConsumerQuota gives consumers at most half of the bytes that their feeder writes for them.
func (g *gate) drawConsumerQuota() {
	g.drawGroup(gateConsumers)
	g.group.every = 200 * time.Millisecond
	g.drawByteRate("consumer_byte_rate", gateFeederEvery)
}

// drawByteRate sets a quota for a group in which each client needs one record per interval. The twin's quota is ten
// times the need.
func (g *gate) drawByteRate(key string, interval time.Duration) {
	g.cause = harness.Cause{Kind: "quota", By: key}
	g.group.count = 2 + g.rand.IntN(2)
	g.group.partitions = 1 // so every consumer reads every record
	g.group.recordSize = harness.Pick(g.rand, 1024, 4096)
	recordsPerSecond := g.group.count * int(time.Second/interval)
	need := recordsPerSecond * g.group.recordSize
	divisor := harness.Pick(g.rand, 2, 3, 5, 10)
	rate := g.either(strconv.Itoa(need/divisor), strconv.Itoa(need*10))
	entities := []string{"client-id: orders", `client-id: "<default>"`}
	if g.group.listener != "PLAINTEXT" {
		entities = append(entities, "user: alice", "user: alice, client-id: orders")
	}
	quota := fmt.Sprintf("quota: {%s, %s: %s}", harness.Pick(g.rand, entities...), key, rate)
	if strings.Contains(quota, "{client-id") && g.removesException() {
		g.addQuotaException("client-id", key, rate, "orders")
		quota = fmt.Sprintf("quota: {client-id: orders, %s: none}", key)
	}

	window := 11 * time.Second
	if !g.oneIn(5) {
		g.file.config = append(g.file.config, "quota.window.num: 3")
		window = 3 * time.Second
	}
	g.wait = window + 10*time.Second // a window's worth passes at once, and half of the need is then 5 s behind
	g.timeout += window              // working waits for the window
	g.drawForm([]gateForm{formLongWait}, formShortWait, formShortWait, formLastStep)
	bounds := g.byteRateBounds()
	if g.form == formLongWait && !g.group.client.isApp() && divisor >= 5 {
		due := recordsPerSecond * int(g.wait.Seconds())
		bounds = append(bounds, gateBound{assert: g.atLeast("records", due*6/10)})
	}
	if g.form == formShortWait {
		g.wait = time.Second
	}
	if g.form != formLastStep && g.oneIn(2) {
		g.addQuotaBeforeConnect(harness.Pick(g.rand, bounds...), quota)
		return
	}
	g.addChange(bounds, quota)
}

// byteRateBounds returns the bounds that a group breaks if it is throttled and falls behind.
func (g *gate) byteRateBounds() []gateBound {
	client := g.group.client
	if !client.isApp() {
		return []gateBound{g.noneOrFew("throttled"), {assert: g.allHealthy() + ", throttled: 0"}}
	}
	bounds := []gateBound{
		{assert: g.allHealthy()},
		{assert: g.allHealthy() + `, errors: 0, delay.max: "< 3s"`},
	}
	if client.produces() { // a consumer's delay is not its lag
		bounds = append(bounds, gateBound{assert: "delay." + harness.Pick(g.rand, "max", "p99") + `: "< 2s"`})
	}
	if !g.real {
		bounds = append(bounds, gateBound{assert: "throttled: 0"})
	}
	return bounds
}

// addQuotaBeforeConnect sets the quota before the groups connect. The short form may check it as soon as the group is up.
func (g *gate) addQuotaBeforeConnect(bound gateBound, quota string) {
	g.changeStep = len(g.file.steps) + 1
	g.file.addStep(quota)
	if g.form == formShortWait && !g.startsJVM() && g.oneIn(2) { // a JVM's start would count in delay
		g.file.addStep("connect: "+g.allGroups(), g.boundKeys(gateBound{until: g.allHealthy(), assert: bound.assert}))
		return
	}
	g.file.addStep("connect: "+g.allGroups(), g.boundKeys(gateBound{until: g.allHealthy()}))
	g.file.addStep(g.boundKeys(bound))
}
