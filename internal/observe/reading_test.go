package observe

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// accepted returns a broker that is known by its configs and by the sockets that it has accepted on FIRST, PLAIN, SSL and SSL2.
func accepted(configs string, sockets, queues [4]int) *Broker {
	properties := map[string]string{
		"listeners": "FIRST://:1,PLAIN://:2,SSL://:3,SSL2://:4", "inter.broker.listener.name": "FIRST",
		"listener.security.protocol.map": "FIRST:PLAINTEXT,PLAIN:PLAINTEXT,SSL:SSL,SSL2:SSL",
	}
	for config := range strings.FieldsSeq(configs) {
		key, value, _ := strings.Cut(config, "=")
		properties[key] = value
	}
	process := new(kafkalist.Result)
	for i, n := range sockets {
		at := netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(i+1))
		process.Listeners = append(process.Listeners, kafkalist.Listener{Address: at, Connections: n, Queue: queues[i], Backlog: 50})
	}
	return (&Reading{Limits: kafkalimits.FromProperties(properties, process), Process: process}).Broker()
}

func TestAListenerIsFullAtEveryLimitThatBlocksIt(t *testing.T) {
	const all3, all4, tls3 = ":max.connections=3 of the broker ", ":max.connections=4 of the broker ", ":max.ssl.connections=3 of the broker "
	// Each broker has accepted four sockets on SSL. With a limit of three, one of them is held and has no slot.
	for configs, want := range map[string]string{
		"max.connections=5":                                     "",
		"max.connections=4":                                     "PLAIN" + all4 + "SSL" + all4 + "SSL2" + all4,
		"max.ssl.connections=3":                                 "SSL" + tls3 + "SSL2" + tls3,
		"max.connections=4 inter.broker.listener.name=SSL":      "FIRST" + all4 + "PLAIN" + all4 + "SSL:max.connections=4 of the listener SSL2" + all4,
		"max.connections=4 max.ssl.connections=3":               "SSL" + tls3 + "SSL2" + tls3,
		"max.connections=4 listener.name.ssl.max.connections=3": "SSL:listener.name.ssl.max.connections=3 ",
		"max.connections=3 max.ssl.connections=3":               "PLAIN" + all3 + "SSL" + all3 + "SSL2" + all3,
	} {
		var got strings.Builder
		for _, l := range accepted(configs, [4]int{2: 4}, [4]int{}).Listeners {
			if l.Full != "" {
				got.WriteString(l.Name + ":" + l.Full + " ")
			}
		}
		if got.String() != want {
			t.Errorf("with %s, the full listeners are %q, want %q", configs, got.String(), want)
		}
	}
}

func TestSocketHeldByALimitCountsAsWaiting(t *testing.T) {
	for _, tt := range []struct {
		configs         string
		sockets, queues [4]int
		want            string // open and waiting of SSL, SSL2 and all listeners
	}{
		{"listener.name.ssl.max.connections=250", [4]int{2: 251}, [4]int{2: 9}, "250 ≥10, 0 ≥0, 250 ≥10"},
		{"max.connections=10", [4]int{2: 6, 3: 6}, [4]int{}, "5 ≥1, 5 ≥1, 10 ≥2"},
		{"max.connections=10", [4]int{2: 6, 3: 5}, [4]int{3: 2}, "6 ≥0, 4 ≥3, 10 ≥3"},
		{"max.connections=10", [4]int{1: 1, 2: 6, 3: 5}, [4]int{3: 2}, "6 ≥0, 4 ≥3, 10 ≥4"},
		{"max.connections=10", [4]int{2: 6, 3: 5}, [4]int{}, "6 ≥0, 5 ≥0, 10 ≥1"},   // on either listener
		{"max.connections=10", [4]int{2: 20, 3: 5}, [4]int{}, "20 ≥0, 5 ≥0, 25 ≥0"}, // the limit was lowered
	} {
		b := accepted(tt.configs, tt.sockets, tt.queues)
		var got []string
		for _, l := range []Listener{b.Listeners[2], b.Listeners[3], b.Totals[0]} {
			got = append(got, fmt.Sprint(l.Broker, " ", l.Waiting))
		}
		if strings.Join(got, ", ") != tt.want {
			t.Errorf("%s with sockets %v = %q, want %q", tt.configs, tt.sockets, got, tt.want)
		}
	}
}

func TestCountsMeanTheSameForEverySource(t *testing.T) {
	limits := &protocol.DescribeLimitsResponse{Listeners: []protocol.DescribeLimitsResponseListener{{
		ListenerName: "SSL", Connections: 5, Throttled: 2, Held: &protocol.DescribeLimitsResponseHeld{},
		AcceptQueue: protocol.DescribeLimitsResponseQueue{Length: 4, Backlog: 3, Exactness: protocol.ExactnessExact},
	}}}
	kernel := &protocol.DescribeKernelResponse{Exactness: protocol.ExactnessExact, Ports: []protocol.DescribeKernelResponsePort{
		{ListenerName: "SSL", Closing: 3, Gauge: protocol.DescribeKernelResponseGauge{Established: 15}},
	}}
	l := (&Reading{Limits: limits, Kernel: kernel}).Broker().Listeners[0]
	if got := fmt.Sprint(l.Broker, l.Waiting, l.Kernel); got != "5 ≥7 12" {
		t.Errorf("broker, waiting and kernel = %s, want 5, a lower bound of 7 for the full queue, and 12 without the closing sockets", got)
	}
}

func TestUsageFromSocketsDoesNotExceedAReachedLimit(t *testing.T) {
	process := &kafkalist.Result{Listeners: []kafkalist.Listener{{Address: netip.MustParseAddrPort("0.0.0.0:1"), Connections: 13}}}
	process.Rows = slices.Repeat([]Row{{Local: process.Listeners[0].Address}}, 13)
	raw := kafkalimits.FromProperties(map[string]string{"listeners": "SSL://:1", "listener.name.ssl.max.connections": "12"}, process)
	got := WithoutHeld(raw)
	if used := FindLimit(got, kafkalimits.MaxConnections, "SSL").InUse; used != 12 || FindLimit(got, kafkalimits.MaxConnections, "").InUse != 12 || got.Listeners[0].Connections != 12 || raw.Listeners[0].Connections != 13 {
		t.Errorf("WithoutHeld() has %v in use and %d open, want 12 of each in a copy", used, got.Listeners[0].Connections)
	}
}

func TestAFilteredListenerIsNotBlamedForAnothersHeldSocket(t *testing.T) {
	first, second := netip.MustParseAddrPort("0.0.0.0:1"), netip.MustParseAddrPort("0.0.0.0:2")
	process := &kafkalist.Result{
		Listeners: []kafkalist.Listener{{Address: first, Connections: 6}, {Address: second, Connections: 7}},
		Rows:      slices.Repeat([]Row{{Local: first}}, 13),
	}
	limits := kafkalimits.FromProperties(map[string]string{"listeners": "A://:1,B://:2", "max.connections": "12"}, process)
	limits.Listeners = limits.Listeners[:1]
	if got := WithoutHeld(limits).Listeners[0].Connections; got != 6 {
		t.Errorf("A has %d connections, want its 6", got)
	}
}
