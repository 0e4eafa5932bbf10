package fidelity

import (
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// quotaWindow is quota.window.size.seconds in the rate cases. A rate limit delays a connection for at most one window.
const quotaWindow = 4 * time.Second

// rateProperties returns the properties for the rate cases. Kafka delays a connection for at most one window, so the
// windows are long enough to observe a delay on a busy machine.
func rateProperties() []string {
	return limitProperties("quota.window.num=2", "quota.window.size.seconds="+strconv.Itoa(int(quotaWindow/time.Second)), "listener.name.zero.max.connection.creation.rate=0")
}

// burstSize is the number of clients that connect before a case sets a rate of 1 per second. It is enough to delay the
// next client for a whole window.
const burstSize = 12

// rateCases returns the cases about limits on the connection creation rate of a broker, a listener or an IP address.
func rateCases() []limitCase {
	const unlimitedRate = 1_000_000
	return []limitCase{
		{name: "rates/the broker's rate counts all listeners but the brokers', and holds whoever comes to any other", run: func(f *limitFixture) {
			f.connectServed("a", "R1", "", burstSize/2)
			f.connectServed("b", "R2", "", burstSize/2)
			f.setConfigs("listener.name.r1.max.connection.creation.rate=1000", "listener.name.r2.max.connection.creation.rate=1000",
				"listener.name.plaintext.max.connection.creation.rate=1000", "max.connection.creation.rate=1")
			held := []*limitClient{f.connect("held", "R1", ""), f.connect("held too", "R2", "")}
			for _, client := range held {
				client.sendRequest()
			}
			f.expectServed(f.connect("broker", "PLAINTEXT", ""))
			f.expectWaiting(held...)
			f.expectServed(held...)
		}},
		{name: "rates/a listener's rate counts whom it let in before it was set, holds the next and lets it in", run: func(f *limitFixture) {
			admitted := f.connectServed("a", "R1", "", burstSize)
			f.setConfigs("listener.name.r1.max.connection.creation.rate=1")
			held := f.connect("held", "R1", "")
			f.expectWaiting(held)
			f.expectServed(f.connect("other", "R2", ""))
			f.expectServed(admitted...)
			f.expectServed(held)
			f.expectWaiting(f.connect("next", "R1", ""))
		}},
		{name: "rates/a rate that is taken away lets go of nobody who is held, and holds nobody after", run: func(f *limitFixture) {
			f.connectServed("a", "R2", "", burstSize)
			f.setConfigs("listener.name.r2.max.connection.creation.rate=1")
			held, behind := f.connect("held", "R2", ""), f.connect("behind", "R2", "")
			behind.sendRequest()
			held.sendRequest()
			f.waitQuietPeriod()
			f.setConfigs("listener.name.r2.max.connection.creation.rate")
			f.expectWaiting(held, behind)
			f.expectServed(held, behind)
			f.expectServed(f.connectServed("b", "R2", "", burstSize)...)
		}},
		{name: "rates/the broker's rate is that of each listener without its own, the brokers' too", run: func(f *limitFixture) {
			f.connectServed("b", "PLAINTEXT", "", burstSize)
			f.setConfigs("listener.name.r3.max.connection.creation.rate=1000", "max.connection.creation.rate=1")
			held := f.connect("held", "PLAINTEXT", "")
			f.expectWaiting(held)
			f.expectServed(held)
		}},
		{name: "rates/a rate of 0 in the file holds everybody, from the first on", run: func(f *limitFixture) {
			first := f.connect("first", "ZERO", "")
			f.expectWaiting(first)
			f.expectServed(first)
			second := f.connect("second", "ZERO", "")
			f.expectWaiting(second)
			f.expectServed(second)
		}},
		{name: "rates/who is held for a rate waits for a slot too, for the longer of the two", run: func(f *limitFixture) {
			admitted := f.connectServed("a", "R3", "", burstSize)
			f.setConfigs("listener.name.r3.max.connection.creation.rate=1", fmt.Sprintf("listener.name.r3.max.connections=%d", burstSize))
			held := f.connect("held", "R3", "")
			held.sendRequest()
			admitted[0].close()
			f.expectWaiting(held)
			f.expectServed(held)
			f.setConfigs("listener.name.r3.max.connection.creation.rate")
			w := f.connect("w", "R3", "")
			f.expectWaiting(w)
			admitted[1].close()
			f.expectServed(w)
		}},
		{name: "rates/who comes too fast from its address is held without a slot, and ended, and others are served meanwhile", run: func(f *limitFixture) {
			const from = "127.0.1.2"
			f.setIPRate(from, unlimitedRate)
			admitted := f.connectServed("a", "EXT", from, burstSize)
			f.setIPRate(from, 1)
			f.setConfigs(fmt.Sprintf("listener.name.ext.max.connections=%d", burstSize+1))
			silent, asking := f.connect("silent", "EXT", from), f.connect("asking", "EXT", from)
			asking.sendRequest()
			f.expectWaiting(asking)
			f.expectOpen(silent)
			other := f.connect("other", "EXT", "127.0.1.3")
			f.expectServed(other)
			f.expectClosed(stateEOF, silent)
			f.expectClosed(stateClosed, asking)
			f.expectServed(admitted...)
			f.setConfigs("listener.name.ext.max.connections")
			f.setIPRate(from, 0)
			f.expectServed(f.connect("after", "EXT", from))
		}},
		{name: "rates/who is held for its address's rate is ended in time although the acceptor waits for a slot", run: func(f *limitFixture) {
			const from = "127.0.1.12"
			f.setIPRate(from, unlimitedRate)
			admitted := f.connectServed("a", "R1", from, burstSize)
			f.setIPRate(from, 1)
			f.setConfigs(fmt.Sprintf("listener.name.r1.max.connections=%d", burstSize))
			admitted[0].close()
			held := f.connect("held", "R1", from)
			f.expectWaiting(held)
			f.expectServed(f.connect("b", "R1", "127.0.1.3"))
			w := f.connect("w", "R1", "127.0.1.3")
			f.expectWaiting(w)
			got := held.awaitResponse(2 * quotaWindow)
			if got == stateEOF || got == stateReset {
				got = stateClosed
			}
			if got == "" {
				got = "open"
			}
			f.record("held, after two windows", got)
			admitted[1].close()
			f.expectServed(w)
			f.expectClosed(stateClosed, held)
		}},
		{name: "rates/an address's rate counts all listeners, the brokers' too, and holds over TLS", run: func(f *limitFixture) {
			const from = "127.0.1.4"
			f.setIPRate(from, unlimitedRate)
			f.connectServed("a", "EXT", from, burstSize/3)
			f.connectServed("b", "PLAINTEXT", from, burstSize/3)
			f.connectServed("c", "SSL", from, burstSize/3)
			f.setIPRate(from, 1)
			broker, plain, secure := f.connect("held broker", "PLAINTEXT", from), f.connect("held", "TWO", from), f.connect("held over TLS", "SASL_SSL", from)
			f.expectWaiting(broker, plain, secure)
			f.expectClosed(stateClosed, broker, plain, secure)
		}},
		{name: "rates/the default rate is for addresses without their own, and an own one goes over it", run: func(f *limitFixture) {
			const addr1, addr2 = "127.0.1.5", "127.0.1.6"
			f.setIPRate("127.0.0.1", unlimitedRate)
			f.setIPRate("", unlimitedRate)
			f.connectServed("a", "EXT", addr1, burstSize)
			f.setIPRate(addr2, unlimitedRate)
			f.connectServed("b", "EXT", addr2, burstSize)
			f.setIPRate("", 1)
			f.expectWaiting(f.connect("by the default", "EXT", addr1))
			f.expectServed(f.connect("by its own", "EXT", addr2))
			f.setIPRate(addr2, 0)
			f.expectWaiting(f.connect("by the default now", "EXT", addr2))
			f.setIPRate(addr1, unlimitedRate)
			f.expectServed(f.connect("by its own now", "EXT", addr1))
			f.setIPRate("", 0)
			f.expectServed(f.connect("by none", "EXT", addr2))
			f.expectServed(f.connect("by its own still", "EXT", addr1))
		}},
		{name: "rates/an address is meant however it is written, and IPv4 over a listener of both families", run: func(f *limitFixture) {
			f.setIPRate("0:0:0:0:0:0:0:1", unlimitedRate)
			f.connectServed("a", "V6", "", burstSize)
			f.setIPRate("0:0:0:0:0:0:0:1", 1)
			f.expectWaiting(f.connect("held", "V6", ""), f.connect("held over both families", "ANY", ""))
			const from = "127.0.1.7"
			any4 := net.JoinHostPort("127.0.0.1", strconv.Itoa(f.broker.ports["ANY"]))
			f.setIPRate(from, unlimitedRate)
			for i := range burstSize {
				f.expectServed(f.connectTo(fmt.Sprintf("b%d", i), "ANY", any4, from))
			}
			f.setIPRate(from, 1)
			f.expectWaiting(f.connectTo("held of IPv4", "ANY", any4, from), f.connect("held at another", "EXT", from))
		}},
		{name: "rates/who comes too fast and has its maximum is held", run: func(f *limitFixture) {
			const from = "127.0.1.8"
			f.setIPRate(from, unlimitedRate)
			f.connectServed("a", "EXT", from, burstSize)
			f.setConfigs(fmt.Sprintf("max.connections.per.ip=%d", burstSize), "max.connections.per.ip.overrides="+loopbackOverride)
			f.expectClosed(stateEOF, f.connect("over", "EXT", from))
			f.setIPRate(from, 1)
			held := f.connect("held", "EXT", from)
			f.expectWaiting(held)
			f.expectClosed(stateClosed, held)
		}},
		{name: "rates/a rate that is nearly none is none: everybody is held", run: func(f *limitFixture) {
			const from = "127.0.1.9"
			f.setIPRate(from, 1e-7)
			held := f.connect("held", "EXT", from)
			f.expectWaiting(held)
			f.expectClosed(stateClosed, held)
		}},
		{name: "rates/who is held for less is ended before who is held for longer", run: func(f *limitFixture) {
			const addr1, addr2 = "127.0.1.10", "127.0.1.11"
			f.setIPRate(addr1, unlimitedRate)
			f.setIPRate(addr2, unlimitedRate)
			begun := time.Now()
			f.connectServed("b", "EXT", addr2, burstSize)
			f.setIPRate(addr2, 1)
			// The "short" client is the 14th connection from addr1. At 2 per second, 14 connections take 7 s, and the
			// broker counts one window of 4 s as elapsed. So it delays that client until 3 s after the first
			// connection.
			f.connectServed("a", "EXT", addr1, burstSize+1)
			f.setIPRate(addr1, 2)
			short, long := f.connect("short", "EXT", addr1), f.connect("long", "EXT", addr2)
			f.expectWaiting(short, long)
			f.checkDuration("seeing whether short waits", f.burstStart, 3*time.Second)
			// after 5 s, the "long" client would be delayed for less than a whole window
			f.checkDuration("seeing whether long waits", begun, 5*time.Second)
			first := "nobody"
			f.waitFor(func() bool {
				// If both clients have been closed since the last poll, the short one does not count as the first.
				s, l := short.awaitResponse(time.Millisecond), long.awaitResponse(time.Millisecond)
				switch {
				case s != "" && l == "":
					first = "the short one first"
				case s != "" || l != "":
					first = "not the short one first"
				}
				return first != "nobody"
			})
			f.record("ended", first)
		}},
		{name: "rates/what is refused as a rate of an address, and what is taken", run: tryIPQuotaValues},
	}
}

// tryIPQuotaValues records the responses to valid and invalid requests for per-IP rate quotas.
func tryIPQuotaValues(f *limitFixture) {
	type part struct {
		kind string
		name *string
	}
	namedPart := func(kind, name string) part { return part{kind, &name} }
	validate := func(key string, value float64, remove bool, parts ...part) string {
		req := kmsg.NewPtrAlterClientQuotasRequest()
		req.Version = 1
		req.ValidateOnly = true
		entry := kmsg.NewAlterClientQuotasRequestEntry()
		for _, p := range parts {
			entity := kmsg.NewAlterClientQuotasRequestEntryEntity()
			entity.Type, entity.Name = p.kind, p.name
			entry.Entity = append(entry.Entity, entity)
		}
		op := kmsg.NewAlterClientQuotasRequestEntryOp()
		op.Key, op.Value, op.Remove = key, value, remove
		entry.Ops = append(entry.Ops, op)
		req.Entries = append(req.Entries, entry)
		entries := f.control.mustExchange(f.t, req).(*kmsg.AlterClientQuotasResponse).Entries
		if len(entries) != 1 {
			return fmt.Sprintf("%d entries", len(entries))
		}
		return formatError(entries[0].ErrorCode, entries[0].ErrorMessage)
	}
	const key = "connection_creation_rate"
	for _, name := range []string{
		"127.0.1.20", "::1", "[::1]", "0:0:0:0:0:0:0:1", "::ffff:127.0.1.20", "127.1", "2130706433", "localhost", "127.0.0.0/8", "*", " 127.0.1.20", "127.0.1.20 ",
		"", "no-such-host.invalid", "127.0.1.256", "fe80::1%lo", "0x7f.1", "127.0.1.20:5", "1.2.3",
	} {
		f.recordResult(fmt.Sprintf("address %q", name), validate(key, 5, false, namedPart("ip", name)))
		f.recordResult(fmt.Sprintf("removed from address %q", name), validate(key, 0, true, namedPart("ip", name)))
	}
	for _, value := range []float64{0, -1, -1e-9, 1e-9, 1e-7, 0.5, 1, 1.0000001, 4.9999999, 5.0000001, 2147483647, 2147483648, 1e300, math.NaN(), math.Inf(1), math.Inf(-1)} {
		f.recordResult(fmt.Sprintf("value %v", value), validate(key, value, false, namedPart("ip", "127.0.1.21")))
		f.recordResult(fmt.Sprintf("value %v of the default", value), validate(key, value, false, part{"ip", nil}))
	}
	for _, name := range []string{"producer_byte_rate", "request_percentage", "controller_mutation_rate", "foo", "", "Connection_Creation_Rate"} {
		f.recordResult(fmt.Sprintf("key %q", name), validate(name, 5, false, namedPart("ip", "127.0.1.22")))
		f.recordResult(fmt.Sprintf("key %q removed", name), validate(name, 5, true, namedPart("ip", "127.0.1.22")))
	}
	for title, parts := range map[string][]part{
		"nobody": {}, "an unknown type": {namedPart("foo", "x")}, "another case": {namedPart("IP", "127.0.1.23")}, "no type": {namedPart("", "x")},
		"a user": {namedPart("user", "alice")}, "a client": {namedPart("client-id", "app")},
		"an address of a user": {namedPart("ip", "127.0.1.23"), namedPart("user", "alice")}, "a user at an address": {namedPart("user", "alice"), namedPart("ip", "127.0.1.23")},
		"an address of a client":     {namedPart("client-id", "app"), namedPart("ip", "127.0.1.23")},
		"all addresses of all users": {part{"ip", nil}, part{"user", nil}}, "an address twice": {namedPart("ip", "127.0.1.23"), namedPart("ip", "127.0.1.24")},
		"an address and all": {namedPart("ip", "127.0.1.23"), part{"ip", nil}}, "an address and an unknown type": {namedPart("ip", "127.0.1.23"), namedPart("foo", "x")},
	} {
		f.recordResult("of "+title, validate(key, 5, false, parts...))
		f.recordResult("removed from "+title, validate(key, 5, true, parts...))
	}
	for title, parts := range map[string][]part{"ip": {part{"ip", nil}}, "user": {part{"user", nil}}, "ip and user": {part{"ip", nil}, part{"user", nil}}, "ip twice": {part{"ip", nil}, part{"ip", nil}}, "foo": {part{"foo", nil}}, "none": {part{"", nil}}, "IP": {part{"IP", nil}}} {
		req := kmsg.NewPtrDescribeClientQuotasRequest()
		req.Version = 1
		for _, p := range parts {
			component := kmsg.NewDescribeClientQuotasRequestComponent()
			component.EntityType, component.MatchType = p.kind, 1
			req.Components = append(req.Components, component)
		}
		resp := f.control.mustExchange(f.t, req).(*kmsg.DescribeClientQuotasResponse)
		f.recordResult("described "+title, strings.TrimSpace(fmt.Sprintf("%s %d", formatError(resp.ErrorCode, resp.ErrorMessage), len(resp.Entries))))
	}
}
