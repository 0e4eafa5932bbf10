package fidelity

import (
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// slotCases returns the cases about max.connections of a broker or a listener. A slot is the room for one connection
// under such a limit.
func slotCases() []limitCase {
	return []limitCase{
		{name: "slots/a listener's limit lets the next wait until a slot is free, and costs other listeners nothing", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=3")
			admitted := f.connectServed("a", "EXT", "", 3)
			w := f.connect("w", "EXT", "")
			f.expectWaiting(w)
			f.expectServed(f.connect("other", "TWO", ""), f.connect("broker", "PLAINTEXT", ""))
			f.expectWaiting(w)
			admitted[1].close()
			f.expectServed(w, admitted[0], admitted[2])
		}},
		{name: "slots/those who wait are let in, in the order in which they came", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			first := f.connectServed("a", "EXT", "", 1)
			w1, w2, w3 := f.connect("w1", "EXT", ""), f.connect("w2", "EXT", ""), f.connect("w3", "EXT", "")
			f.expectWaiting(w3, w2, w1)
			first[0].close()
			f.expectServed(w1)
			f.expectWaiting(w2, w3)
			w1.close()
			f.expectServed(w2)
			f.expectWaiting(w3)
			w2.reset()
			f.expectServed(w3)
		}},
		{name: "slots/who gives up while it waits has a slot for a moment only", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			first := f.connectServed("a", "EXT", "", 1)
			w1, w2, w3 := f.connect("w1", "EXT", ""), f.connect("w2", "EXT", ""), f.connect("w3", "EXT", "")
			f.expectWaiting(w1, w2, w3)
			w1.close()
			w2.reset()
			f.expectWaiting(w3)
			first[0].close()
			f.expectServed(w3)
		}},
		{name: "slots/who shuts its writing side down is ended, and its slot is free", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			first := f.connectServed("a", "EXT", "", 1)
			w := f.connect("w", "EXT", "")
			f.expectWaiting(w)
			_ = first[0].tcp.CloseWrite()
			f.expectServed(w)
			f.expectClosed(stateEOF, first[0])
		}},
		{name: "slots/who shuts its writing side down while it waits is answered when a slot is free, and ended", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			first := f.connectServed("a", "EXT", "", 1)
			w := f.connect("w", "EXT", "")
			f.expectWaiting(w)
			_ = w.tcp.CloseWrite()
			f.waitQuietPeriod()
			first[0].close()
			f.expectServed(w)
			f.expectClosed(stateEOF, w)
		}},
		{name: "slots/the broker's limit counts all listeners, and lets whoever comes to any wait", run: func(f *limitFixture) {
			f.setConfigs("listener.name.plaintext.max.connections=1000", "max.connections=12")
			admitted := f.connectServed("a", "EXT", "", 6)
			f.connectServed("b", "TWO", "", 5)
			w1, w2 := f.connect("w1", "EXT", ""), f.connect("w2", "TWO", "")
			f.expectWaiting(w1, w2)
			admitted[0].close()
			admitted[1].close()
			f.expectServed(w1, w2)
		}},
		{name: "slots/a broker is let in over the broker's limit, and the client goes that was active least recently", run: func(f *limitFixture) {
			f.setConfigs("listener.name.plaintext.max.connections=1000", "max.connections=12")
			admitted := f.connectServed("a", "EXT", "", 11)
			for _, i := range []int{3, 1, 4, 0, 5, 9, 2, 6, 8, 7, 10} {
				f.expectServed(admitted[i])
			}
			brokers := f.connectServed("b", "PLAINTEXT", "", 2)
			f.expectEvicted(2, "a1 a3, "+stateEOF, admitted...)
			f.expectServed(brokers...)
			w := f.connect("w", "EXT", "")
			f.expectWaiting(w)
			brokers[0].close()
			f.expectServed(w)
		}},
		{name: "slots/a lower limit of the broker closes those that were active least recently, a higher one lets in who waits", run: func(f *limitFixture) {
			admitted := f.connectServed("a", "EXT", "", 10)
			for _, i := range []int{9, 8, 7, 6, 5, 4, 3, 2, 1, 0} {
				f.expectServed(admitted[i])
			}
			f.setConfigs("listener.name.plaintext.max.connections=1000", "max.connections=8")
			f.expectEvicted(3, "a7 a8 a9, "+stateEOF, admitted...)
			w := f.connect("w", "EXT", "")
			f.expectWaiting(w)
			f.setConfigs("max.connections=9")
			f.expectServed(w)
			late := f.connect("late", "TWO", "")
			f.expectWaiting(late)
			f.setConfigs("max.connections")
			f.expectServed(late)
		}},
		{name: "slots/a lower limit of a listener closes nobody, and nobody is let in until enough have left", run: func(f *limitFixture) {
			admitted := f.connectServed("a", "EXT", "", 4)
			f.setConfigs("listener.name.ext.max.connections=2")
			w := f.connect("w", "EXT", "")
			f.expectWaiting(w)
			f.expectServed(admitted...)
			admitted[0].close()
			admitted[1].close()
			f.expectWaiting(w)
			admitted[2].close()
			f.expectServed(w)
		}},
		{name: "slots/the broker's limit is that of each listener without its own, the brokers' too", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=20", "max.connections=9")
			f.connectServed("b", "PLAINTEXT", "", 8)
			w := f.connect("w", "PLAINTEXT", "")
			f.expectWaiting(w)
			f.setConfigs("listener.name.plaintext.max.connections=10")
			f.expectServed(w)
		}},
		{name: "slots/a value of the broker goes over one of all brokers, a listener's over both, the file's over the default", run: func(f *limitFixture) {
			admitted := f.connectServed("a", "THREE", "", 3) // the limit of 3 comes from server.properties
			w := f.connect("w", "THREE", "")
			f.expectWaiting(w)
			f.setConfigs("max.connections=500")
			f.expectWaiting(w)
			f.setClusterConfigs("listener.name.three.max.connections=4")
			f.expectServed(w)
			w = f.connect("v", "THREE", "")
			f.expectWaiting(w)
			f.setConfigs("listener.name.three.max.connections=2")
			admitted[0].close()
			f.expectWaiting(w)
			f.setConfigs("listener.name.three.max.connections")
			f.expectServed(w)
			w = f.connect("u", "THREE", "")
			f.expectWaiting(w)
			f.setClusterConfigs("listener.name.three.max.connections")
			admitted[1].close()
			f.expectWaiting(w)
			admitted[2].close()
			f.expectServed(w)
		}},
		{name: "slots/a listener whose limit is 0 in the file lets nobody in until it is altered", run: func(f *limitFixture) {
			w := f.connect("w", "ZERO", "")
			f.expectWaiting(w)
			f.setConfigs("listener.name.zero.max.connections=1")
			f.expectServed(w)
			v := f.connect("v", "ZERO", "")
			f.expectWaiting(v)
			w.close()
			f.expectServed(v)
			f.expectWaiting(f.connect("u", "ZERO", ""))
			// A limit of 0 from server.properties can be overridden. Deleting the override is rejected, so the broker
			// keeps its limit.
			f.record("back to 0", f.alterConfigs("1", "listener.name.zero.max.connections"))
			f.altered["1 listener.name.zero.max.connections"] = false
			f.expectServed(v)
		}},
		{name: "slots/0 is refused at run time, and the limit stays", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			for _, key := range []string{"max.connections", "listener.name.ext.max.connections", "max.connection.creation.rate", "listener.name.ext.max.connection.creation.rate"} {
				for _, value := range []string{"0", "-1", "abc", "2147483648", "1.5", ""} {
					for _, level := range []string{"1", ""} {
						was := f.altered[level+" "+key]
						got := f.alterConfigs(level, key+"="+value)
						f.recordResult(fmt.Sprintf("%s=%s at level %q", key, value, level), got)
						// The listener's limit of 1 from above stays in effect, so a value with lower precedence may be
						// accepted. cleanUp must then delete it.
						f.altered[level+" "+key] = was || got == "0"
					}
				}
			}
			f.connectServed("a", "EXT", "", 1)
			f.expectWaiting(f.connect("w", "EXT", ""))
		}},
		{name: "slots/how limits are described, and where they come from", run: func(f *limitFixture) {
			keys := []string{"max.connection.creation.rate", "max.connections.per.ip", "max.connections", "max.connections.per.ip.overrides"}
			for _, listener := range []string{"ext", "three", "zero", "plaintext", "nobody"} {
				for _, key := range keys[:4] {
					keys = append(keys, "listener.name."+listener+"."+key)
				}
			}
			keys = append(keys, "connections.max.idle.ms", "socket.listen.backlog.size", "quota.window.num", "quota.window.size.seconds",
				"queued.max.requests", "num.network.threads", "connection.failed.authentication.delay.ms", "max.ssl.connections.of.nobody")
			f.recordResult("at first", f.configViews("1", keys...))
			f.setClusterConfigs("max.connections=900", "max.connections.per.ip.overrides=localhost:500", "listener.name.ext.max.connections=70")
			f.setConfigs("max.connections.per.ip=600", "max.connections=800", "listener.name.ext.max.connections=60", "listener.name.nobody.max.connections=5",
				"listener.name.three.max.connection.creation.rate=1000")
			f.recordResult("of the broker", f.configViews("1", keys...))
			f.recordResult("of all", f.configViews("", keys...))
		}},
		{name: "slots/a rate lets in what ten seconds of it would, and holds who comes then", run: func(f *limitFixture) {
			f.setConfigs("listener.name.two.max.connection.creation.rate=10")
			begun := time.Now()
			f.connectServed("a", "TWO", "", 99)
			// Without a burst allowance, the 99 connections would take ten seconds.
			f.checkDuration("a burst of 99 connections", begun, 7*time.Second)
			begun = time.Now()
			late := make([]*limitClient, 40)
			for i := range late {
				late[i] = f.connect("late"+strconv.Itoa(i), "TWO", "")
				late[i].sendRequest()
			}
			f.expectWaiting(late[39])
			// at 10 per second, the broker admits the 40 clients within four seconds
			f.checkDuration("seeing whether the last one waits", begun, 3*time.Second)
		}},
	}
}

// configViews sends DescribeConfigs for the given keys, and returns each config as converted by [brokerProcess.view],
// by name. The level parameter is the broker ID, or "" for the cluster-wide defaults.
func (f *limitFixture) configViews(level string, keys ...string) any {
	f.t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version, req.IncludeSynonyms = 4, true
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, level, keys
	req.Resources = append(req.Resources, resource)
	configs := map[string]any{}
	for _, config := range f.control.mustExchange(f.t, req).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		configs[config.Name] = f.broker.view(config)
	}
	return configs
}
