package plan

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// planOfGroups plans a lab with one broker, the topics t and u, and these clients and steps.
func planOfGroups(tb testing.TB, clients, steps string) *Plan {
	tb.Helper()
	text := "name: s\nbrokers: 1\nsubnets: {dc: {cidr: 10.1.0.0/16}}\ntopics: {t: {}, u: {}}\n" +
		"clients: {" + clients + "}\nsteps: [" + steps + "]\n"
	lab, err := topology.Parse("s.yaml", []byte(text))
	if err != nil {
		tb.Fatal(err)
	}
	p, err := New("s.yaml", lab, Flags{})
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func TestOnlyAnotherMemberOfItsConsumerGroupInterruptsASubscriber(t *testing.T) {
	const member = "app: java-consumer, topic: t, subscribe: true, group: "
	const clients = "a: {count: 1, " + member + "g}, fellow: {count: 1, " + member + "g}, pair: {count: 2, " + member + "h}, idle: {count: 1}"
	for _, c := range []struct {
		connected, group string
		want             bool
	}{
		{"a", "a", false},
		{"[a, pair, idle]", "a", false},
		{"fellow", "a", true},
		{"[a, fellow]", "a", true},
		{"pair", "pair", true},
		{"[a, fellow]", "idle", false},
	} {
		p := planOfGroups(t, clients, "{connect: "+c.connected+", until: {working: 1}}")
		if got := p.Interrupts(&p.Steps[0], p.Group(c.group)); got != c.want {
			t.Errorf("Interrupts(connect %s, %s) = %t, want %t", c.connected, c.group, got, c.want)
		}
	}
}

func TestAConsumersQuotaNeedsAWindowWhenAProducerOfItsTopicConnects(t *testing.T) {
	const clients = "reader: {count: 1, behaviour: consume, topic: t}, second: {count: 1, behaviour: consume, topic: t}, " +
		"writer: {count: 1, behaviour: produce, topic: t}, other: {count: 1, behaviour: produce, topic: u}"
	const quota = "{quota: {client-id: reader, consumer_byte_rate: 1000}}, {connect: reader}, "
	for connected, want := range map[string]bool{"[other, writer]": true, "[other, second]": false} {
		p := planOfGroups(t, clients, quota+"{connect: "+connected+", until: {connected: 100%}}")
		if needs, _ := p.NeedsOf(&p.Steps[2], p.Group("reader")); (needs.Window > 0) != want {
			t.Errorf("after connect %s, the window is %v, want one: %t", connected, needs.Window, want)
		}
	}
}

func BenchmarkAStepThatConnectsManyGroups(b *testing.B) {
	for _, n := range []int{200, 2000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			var names, clients []string
			for i := range n {
				names = append(names, fmt.Sprint("g", i))
				clients = append(clients, names[i]+": {count: 1, behaviour: consume, topic: t}")
			}
			p := planOfGroups(b, strings.Join(clients, ", "), "{connect: ["+strings.Join(names, ", ")+"], until: {connected: 100%}}")
			for b.Loop() {
				for _, name := range names {
					p.NeedsOf(&p.Steps[0], p.Group(name))
					p.Interrupts(&p.Steps[0], p.Group(name))
				}
			}
		})
	}
}
