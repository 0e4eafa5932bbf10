package connbench

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

func TestLimitsAreReadAsKafkaAppliesThem(t *testing.T) {
	const listeners = "listeners=PLAINTEXT://:9092,SSL://:9093,CONTROLLER://:9094 controller.listener.names=CONTROLLER "
	for text, want := range map[string]string{
		listeners:                                "SSL:",
		listeners + "max.connections=2147483647": "SSL:",
		listeners + "max.connections=10 max.ssl.connections=5":                                                                           "SSL: max.connections=10 max.ssl.connections=5",
		listeners + "max.connections=10 listener.name.ssl.max.connections=7":                                                             "SSL: listener.name.ssl.max.connections=7@SSL max.connections=10",
		listeners + "max.connections=10 max.ssl.connections=5 inter.broker.listener.name=SSL":                                            "SSL: max.connections=10@SSL",
		listeners + "security.inter.broker.protocol=SSL listener.name.ssl.max.connection.creation.rate=3":                                "SSL: listener.name.ssl.max.connection.creation.rate=3@SSL",
		"listeners=SSL://:9093,CONTROLLER://:9094 controller.listener.names=CONTROLLER inter.broker.listener.name=SSL max.connections=4": "SSL: max.connections=4",
		"listeners=SSL://:19093 advertised.listeners=SSL://a.example:9093 max.connections.per.ip=3":                                      "SSL: max.connections.per.ip=3",
		"listeners=SSL://:1 max.connections.per.ip.overrides=::1:4,127.0.0.1:x,bad max.connections=2":                                    ": max.connections=2 max.connections.per.ip.overrides ::1=4",
	} {
		configs := brokerConfigs{kafkalimits.Configs{}}
		for entry := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(entry, "=")
			configs.Configs[name] = kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value}
		}
		listener := configs.listenerAtPort(9093)
		l := configs.limits(listener, true)
		got := l.Listener + ":"
		for i := range l.Apply {
			got += " " + strings.TrimSuffix(l.Apply[i].String(), " per client address")
			got = strings.ReplaceAll(strings.ReplaceAll(got, " of the broker", ""), " of listener ", "@")
		}
		if got != want {
			t.Errorf("%s\n  = %s, want %s", text, got, want)
		}
	}
}

func TestClientsAreSharedOutEvenly(t *testing.T) {
	o := &Options{Targets: []Target{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
	counts := map[string]int{}
	plans := planner{options: o, usedAddresses: map[route]int{}}
	for _, n := range []int{1, 1, 1, 4, 5} {
		p := plans.next(n)
		if p.Connections() != n {
			t.Errorf("next(%d) has %d connections", n, p.Connections())
		}
		for i := range p.Groups {
			counts[p.Groups[i].Name] += p.Groups[i].Count
		}
	}
	for name, n := range counts {
		if n != 4 {
			t.Errorf("%s has %d of 12 connections: %v", name, n, counts)
		}
	}
	if number(-1234567) != "-1,234,567" || number(999) != "999" || number(-123) != "-123" || number(1000) != "1,000" {
		t.Errorf("number() = %s %s", number(-1234567), number(-123))
	}
}
