package bench

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// The limits that bind. Each sets the key that the verdict must have, and the number of clients.

func (d *benchDraw) bindBrokerLimit() { d.bindSlots("max.connections") }
func (d *benchDraw) bindBrokerRate()  { d.bindRate("max.connection.creation.rate") }

func (d *benchDraw) bindListenerLimit() {
	d.bindSlots(benchListenerKey(d.listener, "max.connections"))
}

func (d *benchDraw) bindListenerRate() {
	d.bindRate(benchListenerKey(d.listener, "max.connection.creation.rate"))
}

func (d *benchDraw) bindSSLLimit() {
	d.listener = harness.Pick(d.rand, "SSL", "SASL_SSL")
	d.bindSlots("max.ssl.connections")
}

// bindSlots sets a limit at which clients wait. The broker accepts one of the waiting ones.
func (d *benchDraw) bindSlots(key string) {
	limit := harness.Pick(d.rand, 10, 20, 33, 48, 64, 100, 150)
	d.want = key
	d.set(key, limit)
	d.clients = limit + harness.Pick(d.rand, 1, 5, limit, 4*limit)
	d.mostOpen = limit
	d.mostSeen = limit + 1
}

func (d *benchDraw) bindRate(key string) {
	rate := d.drawRate(1)
	d.want = key
	d.set(key, rate)
	d.setClients(d.beyondBurst(rate))
}

// bindIPLimit needs a lab, because --target gives each client its own address.
func (d *benchDraw) bindIPLimit() {
	d.useLab(harness.Pick(d.rand, 1, 2, 6))
	limit := harness.Pick(d.rand, 5, 8, 20)
	d.want = "max.connections.per.ip"
	d.set(d.want, limit)
	d.setClients(d.addresses * (limit + harness.Pick(d.rand, 1, 3, limit)))
	d.mostOpen = d.addresses * limit
}

func (d *benchDraw) bindIPOverride() {
	address := fmt.Sprintf("10.1.0.%d", 2+d.rand.IntN(19))
	limit := 0
	if d.oneIn(4) { // an address that is shut out
		d.subnet = ""
		d.addresses = benchTargetAddresses
		d.setClients(harness.Pick(d.rand, 30, 100))
	} else {
		d.useLab(harness.Pick(d.rand, 1, 2, 6))
		address = d.drawAddress()
		limit = harness.Pick(d.rand, 5, 8, 20)
		d.setClients(d.addresses * (limit + harness.Pick(d.rand, 1, 3, limit)))
	}
	d.want = "max.connections.per.ip.overrides " + address
	d.addOverride(address, limit)
}

func (d *benchDraw) bindIPRate() {
	d.useLab(harness.Pick(d.rand, 1, 1, 2))
	rate := d.drawRate(d.addresses)
	entity := harness.Pick(d.rand, "default", d.drawAddress())
	d.want = "connection_creation_rate of ip " + entity
	d.ipRates[entity] = rate
	d.setClients(d.addresses * d.beyondBurst(rate))
}

// setClients is for a limit that may let the broker accept and serve any of the clients.
func (d *benchDraw) setClients(n int) {
	d.clients = n
	d.mostOpen = n
	d.mostSeen = n
}

// drawRate returns a rate that each of so many addresses can exceed. A rate binds only if the broker could be faster
// without it, so the highest ones are for the cheapest connections.
func (d *benchDraw) drawRate(addresses int) int {
	highest := 100
	switch {
	case d.onKafka && d.usesTLS():
		highest = 15
	case d.onKafka || d.usesTLS():
		highest = 50
	}
	rates := slices.DeleteFunc([]int{4, 15, 20, 50, 100}, func(rate int) bool { return rate*addresses > highest })
	return harness.Pick(d.rand, rates...)
}

// beyondBurst returns the connections that a quiet broker admits at once under a rate, and some seconds' worth more.
func (d *benchDraw) beyondBurst(rate int) int {
	return rate * (d.windows - 1 + harness.Pick(d.rand, 3, 5, 8))
}

// The limits that do not bind.

func (d *benchDraw) spareBrokerLimit() { d.set("max.connections", d.above(d.mostOpen)) }

func (d *benchDraw) spareBrokerRate() {
	d.set("max.connection.creation.rate", d.rateAbove(d.mostSeen+d.warmUp+benchSetupConnections))
}

func (d *benchDraw) spareListenerLimit() { d.spareOfListener("max.connections", d.above(d.mostOpen)) }

func (d *benchDraw) spareListenerRate() {
	d.spareOfListener("max.connection.creation.rate", d.rateAbove(d.mostSeen+d.warmUp+benchSetupConnections))
}

// spareOfListener sets a config of the clients' listener, unless that would lift the limit that binds.
func (d *benchDraw) spareOfListener(key string, value int) {
	if d.want != key || !d.onInterBrokerListener() {
		d.set(benchListenerKey(d.listener, key), value)
	}
}

// spareSSLLimit is lower than the number of clients if they do not use TLS.
func (d *benchDraw) spareSSLLimit() {
	limit := d.above(d.mostOpen)
	if !d.usesTLS() {
		limit = harness.Pick(d.rand, 5, d.mostOpen)
	}
	d.set("max.ssl.connections", limit)
}

func (d *benchDraw) spareIPLimit() { d.set("max.connections.per.ip", d.above(d.mostPerAddress())) }

// spareIPOverride sets the limit of one address. If the default limit binds, that address is not the clients'.
func (d *benchDraw) spareIPOverride() {
	address := d.drawAddress()
	if d.want == "max.connections.per.ip" {
		address = "10.2.0.77"
	}
	d.addOverride(address, d.above(d.mostPerAddress()))
}

// spareIPRate sets nothing with --target, which has no quotas. A default also applies to the connections that set it.
func (d *benchDraw) spareIPRate() {
	if d.subnet == "" {
		return
	}
	entity := harness.Pick(d.rand, "default", d.drawAddress())
	d.ipRates[entity] = d.rateAbove(max(d.mostPerAddress(), benchSetupConnections))
}

// limitOtherClients sets a low limit on a listener or an address that the clients do not use.
func (d *benchDraw) limitOtherClients() {
	others := []string{"SSL", "SASL_PLAINTEXT", "SASL_SSL"}
	others = slices.DeleteFunc(others, func(l string) bool { return l == d.listener })
	switch d.rand.IntN(4) {
	case 0:
		d.set(benchListenerKey(harness.Pick(d.rand, others...), "max.connections"), harness.Pick(d.rand, 5, d.mostOpen))
	case 1:
		d.set(benchListenerKey(harness.Pick(d.rand, others...), "max.connection.creation.rate"), 2)
	case 2:
		d.addOverride(benchUnusedAddress, harness.Pick(d.rand, 1, d.mostOpen))
	default:
		if d.subnet != "" {
			d.ipRates[benchUnusedAddress] = 1
		}
	}
}

// mostPerAddress returns the most connections that one address opens in the whole run.
func (d *benchDraw) mostPerAddress() int {
	return divideUp(d.clients, d.addresses) + divideUp(d.warmUp, d.addresses) + benchControlConnections
}

// above returns a number that is larger than n, by a narrow or a wide margin.
func (d *benchDraw) above(n int) int { return n + 2 + harness.Pick(d.rand, 0, n/10, n, 9*n) }

// rateAbove returns a rate whose burst admits more than so many connections at once.
func (d *benchDraw) rateAbove(connections int) int {
	return divideUp(d.above(connections), d.windows-1)
}

func divideUp(a, b int) int { return (a + b - 1) / b }
