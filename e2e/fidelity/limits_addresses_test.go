package fidelity

import (
	"net"
	"strconv"
)

// loopbackOverride is a max.connections.per.ip.overrides entry with a high limit for 127.0.0.1, the address from which
// Kafka connects to itself.
const loopbackOverride = "127.0.0.1:1000"

func addressCases() []limitCase {
	return []limitCase{
		{name: "addresses/who comes from an address that has its maximum is ended at once, and other addresses are let in", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=3", "max.connections.per.ip.overrides="+loopbackOverride)
			admitted := f.connectServed("a", "EXT", "127.0.0.2", 3)
			silent := f.connect("silent", "EXT", "127.0.0.2")
			f.expectClosed(stateEOF, silent)
			asking := f.connect("asking", "EXT", "127.0.0.2")
			asking.sendRequest()
			f.expectClosed(stateClosed, asking)
			f.expectServed(f.connect("other", "EXT", "127.0.0.3"))
			f.expectServed(admitted...)
			admitted[0].close()
			f.reconnectUntilServed("next", "EXT", "127.0.0.2")
			f.expectClosed(stateEOF, f.connect("over", "EXT", "127.0.0.2"))
			admitted[1].reset()
			f.reconnectUntilServed("after a reset", "EXT", "127.0.0.2")
		}},
		{name: "addresses/an address is counted over all listeners, the brokers' too, and over TLS before its handshake", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=4", "max.connections.per.ip.overrides="+loopbackOverride)
			f.connectServed("ext", "EXT", "127.0.0.2", 1)
			f.connect("silent", "SSL", "127.0.0.2")
			f.connectServed("broker", "PLAINTEXT", "127.0.0.2", 1)
			f.connectServed("sasl", "SASL_SSL", "127.0.0.2", 1)
			f.awaitAccepted()
			for _, listener := range []string{"EXT", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
				f.expectClosed(stateEOF, f.connect("silent at "+listener, listener, "127.0.0.2"))
			}
			tls := f.connect("asking over TLS", "SSL", "127.0.0.2")
			tls.sendRequest()
			f.expectClosed(stateClosed, tls)
			f.expectServed(f.connect("other", "SSL", "127.0.0.3"))
		}},
		{name: "addresses/an override goes over the maximum, for an address or a name", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=2", "max.connections.per.ip.overrides="+loopbackOverride+", 127.0.0.2:4 ,127.0.0.3:1")
			f.fillAddressLimit("of 4", "EXT", "127.0.0.2", 4)
			f.fillAddressLimit("of 1", "EXT", "127.0.0.3", 1)
			f.fillAddressLimit("of 2", "EXT", "127.0.0.4", 2)
		}},
		{name: "addresses/an override by the name localhost is for its address", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=500", "max.connections.per.ip.overrides=localhost:30")
			f.fillAddressLimit("of 30, one of which is the desk", "EXT", "127.0.0.1", 29)
		}},
		{name: "addresses/the last override of an address holds", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=2", "max.connections.per.ip.overrides=127.0.0.2:5,"+loopbackOverride+",127.0.0.2:3")
			f.fillAddressLimit("of 3", "EXT", "127.0.0.2", 3)
		}},
		{name: "addresses/an override for IPv6 is written without brackets, in any form", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=9", "max.connections.per.ip.overrides=::1:2,"+loopbackOverride)
			admitted := f.fillAddressLimit("of 2", "V6", "", 2)
			f.setConfigs("max.connections.per.ip.overrides=0:0:0:0:0:0:0:1:3," + loopbackOverride)
			f.expectServed(f.connect("third", "V6", ""))
			f.expectClosed(stateEOF, f.connect("fourth", "V6", ""))
			f.expectServed(admitted...)
			f.expectServed(f.connect("IPv4", "EXT", "127.0.0.2"))
		}},
		{name: "addresses/IPv4 over a listener of both families is counted with IPv4, and an override finds it, mapped or not", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=3", "max.connections.per.ip.overrides=::ffff:127.0.0.5:1,"+loopbackOverride)
			any4 := net.JoinHostPort("127.0.0.1", strconv.Itoa(f.broker.ports["ANY"]))
			mapped := net.JoinHostPort("::ffff:127.0.0.1", strconv.Itoa(f.broker.ports["ANY"]))
			f.expectServed(f.connectTo("a0", "ANY", any4, "127.0.0.2"), f.connectTo("a1", "ANY", mapped, "127.0.0.2"), f.connect("a2", "EXT", "127.0.0.2"))
			f.expectClosed(stateEOF, f.connectTo("over", "ANY", any4, "127.0.0.2"), f.connect("over EXT", "EXT", "127.0.0.2"))
			f.expectServed(f.connectTo("b0", "ANY", any4, "127.0.0.5"))
			f.expectClosed(stateEOF, f.connectTo("b1", "ANY", any4, "127.0.0.5"), f.connect("b2", "EXT", "127.0.0.5"))
			f.expectServed(f.connect("IPv6", "ANY", ""), f.connect("IPv6 too", "V6", ""), f.connect("IPv6 again", "ANY", ""))
			f.expectClosed(stateEOF, f.connect("over IPv6", "V6", ""))
		}},
		{name: "addresses/a lower maximum closes nobody, a higher one acts on who comes next", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=4", "max.connections.per.ip.overrides="+loopbackOverride)
			admitted := f.connectServed("a", "EXT", "127.0.0.2", 4)
			f.setConfigs("max.connections.per.ip=2")
			f.expectClosed(stateEOF, f.connect("b", "EXT", "127.0.0.2"))
			f.waitQuietPeriod()
			f.expectServed(admitted...)
			admitted[0].close()
			admitted[1].close()
			f.waitQuietPeriod()
			f.expectClosed(stateEOF, f.connect("c", "EXT", "127.0.0.2"))
			f.setConfigs("max.connections.per.ip.overrides=" + loopbackOverride + ",127.0.0.2:3")
			f.expectServed(f.connect("d", "EXT", "127.0.0.2"))
			f.expectClosed(stateEOF, f.connect("e", "EXT", "127.0.0.2"))
			f.setConfigs("max.connections.per.ip")
			f.expectClosed(stateEOF, f.connect("f", "EXT", "127.0.0.2"))
			f.setConfigs("max.connections.per.ip.overrides")
			f.expectServed(f.connect("g", "EXT", "127.0.0.2"))
		}},
		{name: "addresses/0 lets in those alone who have an override, and cannot be without any", run: func(f *limitFixture) {
			f.record("0 alone", f.alterConfigs("1", "max.connections.per.ip=0"))
			f.altered["1 max.connections.per.ip"] = false
			f.setConfigs("max.connections.per.ip=0", "max.connections.per.ip.overrides="+loopbackOverride+",127.0.0.2:2")
			f.fillAddressLimit("of 2", "EXT", "127.0.0.2", 2)
			f.expectClosed(stateEOF, f.connect("c", "EXT", "127.0.0.3"), f.connect("d", "SSL", "127.0.0.3"), f.connect("e", "V6", ""))
			f.record("no overrides under 0", f.alterConfigs("1", "max.connections.per.ip.overrides"))
			f.record("empty overrides under 0", f.alterConfigs("1", "max.connections.per.ip.overrides="))
			f.altered["1 max.connections.per.ip.overrides"] = true
			f.expectClosed(stateEOF, f.connect("f", "EXT", "127.0.0.3"))
		}},
		{name: "addresses/a value of the broker goes over one of all", run: func(f *limitFixture) {
			f.setClusterConfigs("max.connections.per.ip=3", "max.connections.per.ip.overrides="+loopbackOverride+",127.0.0.3:1")
			f.fillAddressLimit("of 3", "EXT", "127.0.0.2", 3)
			f.fillAddressLimit("of 1", "EXT", "127.0.0.3", 1)
			f.setConfigs("max.connections.per.ip=2")
			f.fillAddressLimit("of 2", "EXT", "127.0.0.4", 2)
			f.setConfigs("max.connections.per.ip.overrides=127.0.0.5:1," + loopbackOverride)
			f.fillAddressLimit("of 2, not 1", "EXT", "127.0.0.6", 2)
			f.fillAddressLimit("of 1, as it says", "EXT", "127.0.0.5", 1)
			f.setConfigs("max.connections.per.ip")
			f.expectServed(f.connect("third", "EXT", "127.0.0.4"))
		}},
		{name: "addresses/an address that has its maximum waits for a slot first where there is none, and is ended then", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=1", "max.connections.per.ip.overrides="+loopbackOverride, "listener.name.ext.max.connections=1")
			first := f.connectServed("a", "EXT", "127.0.0.2", 1)
			second := f.connectServed("b", "TWO", "127.0.0.3", 1)
			over, next := f.connect("over", "EXT", "127.0.0.3"), f.connect("next", "EXT", "127.0.0.4")
			f.expectWaiting(over, next)
			first[0].close()
			f.expectClosed(stateClosed, over)
			f.expectServed(next)
			f.expectServed(second...)
		}},
		{name: "addresses/what is refused as overrides, and what is taken", run: func(f *limitFixture) {
			for _, value := range []string{
				"127.0.0.1", "127.0.0.1:x", "127.0.0.1:", ":5", "127.0.0.1:-1", "127.0.0.1:2147483648", "127.0.0.1:5,", ",", ",,127.0.0.1:5", "127.0.0.1:5,,127.0.0.2:5", " ,127.0.0.1:5", "127.0.0.1:5, ", " ", "[::1]:5", "::1", "::1:5",
				"a b:5", "127.0.0.1:5;127.0.0.2:5", "127.0.0.1 : 7", "127.0.0.0/8:5", "host_name:5", "localhost:5,localhost:6", "127.1:5", "*:5", "fe80::1%lo:5", "127.0.0.1:+5", "127.0.0.1:0x5", "1:2:3",
			} {
				got := f.alterConfigs("1", "max.connections.per.ip.overrides="+value)
				f.recordResult(strconv.Quote(value), got)
				if got == "0" {
					f.recordResult(strconv.Quote(value)+" taken back", f.alterConfigs("1", "max.connections.per.ip.overrides"))
				}
				f.altered["1 max.connections.per.ip.overrides"] = false
			}
			for _, value := range []string{"-1", "abc", "2147483648", "1.5", "", " 7 ", "+7"} {
				got := f.alterConfigs("1", "max.connections.per.ip="+value)
				f.recordResult("maximum "+strconv.Quote(value), got)
				if got == "0" {
					f.recordResult("maximum "+strconv.Quote(value)+" taken back", f.alterConfigs("1", "max.connections.per.ip"))
				}
				f.altered["1 max.connections.per.ip"] = false
			}
			f.awaitChangesApplied()
		}},
		{name: "addresses/a host that has no address keeps the overrides that were there, and other keys are put to work", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=2", "max.connections.per.ip.overrides=127.0.0.2:1,"+loopbackOverride)
			f.fillAddressLimit("of 1", "EXT", "127.0.0.2", 1)
			f.record("no such host", f.alterConfigs("1", "max.connections.per.ip.overrides=no-such-host.invalid:9", "listener.name.two.max.connections=1"))
			f.waitQuietPeriod()
			f.waitFor(func() bool { return f.configValue("max.connections.per.ip.overrides") == "no-such-host.invalid:9" })
			f.record("described", f.configValue("max.connections.per.ip.overrides"))
			f.awaitChangesApplied()
			f.expectClosed(stateEOF, f.connect("still one", "EXT", "127.0.0.2"))
			f.fillAddressLimit("of 2", "EXT", "127.0.0.3", 2)
			f.connectServed("t", "TWO", "127.0.0.4", 1)
			f.expectWaiting(f.connect("w", "TWO", "127.0.0.5"))
		}},
	}
}

// fillAddressLimit opens n connections from the IP address source and expects them to be served. It then opens one more
// connection, and expects the broker to close that connection. It returns the first n clients, whose names begin with
// prefix.
func (f *limitFixture) fillAddressLimit(prefix, listener, source string, n int) []*limitClient {
	f.t.Helper()
	admitted := f.connectServed(prefix+" ", listener, source, n)
	f.expectServed(admitted...)
	f.expectClosed(stateEOF, f.connect(prefix+" and no more", listener, source))
	return admitted
}

// reconnectUntilServed connects repeatedly until a connection is served or eventTimeout expires, and records the
// outcome. It is for a slot whose client has just disconnected, which the broker may not have noticed yet.
func (f *limitFixture) reconnectUntilServed(name, listener, source string) {
	f.t.Helper()
	got := ""
	f.waitFor(func() bool {
		client := f.connect(name, listener, source)
		got = client.awaitResponse(eventTimeout)
		return got == stateServed
	})
	f.record(name, orTimeout(got), stateServed)
}
