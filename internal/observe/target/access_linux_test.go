package target

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestTheLabFlagChoosesAListenerAndAUserThatWork(t *testing.T) {
	t.Parallel()
	const authorizer = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	for _, tt := range []struct{ name, node, protocol, want string }{
		{"the inter-broker listener", "", "", "PLAINTEXT User:ANONYMOUS b:9092 10.9.0.1:9092"},
		{"another inter-broker listener", "config: {inter.broker.listener.name: SASL_SSL}", "", "SASL_SSL User:admin b:9095"},
		{"a super user without a TLS slot", "config: {" + authorizer + "}", "", "SASL_PLAINTEXT User:admin"},
		{"another super user", "config: {" + authorizer + ", super.users: 'User:x; User:bob'}", "", "SASL_PLAINTEXT User:bob"},
		{"an anonymous super user", "config: {" + authorizer + ", super.users: 'User:ANONYMOUS'}", "", "PLAINTEXT User:ANONYMOUS"},
		{"a super user by subject", "config: {" + authorizer + ", super.users: 'User:CN=bob', ssl.principal.mapping.rules: DEFAULT}", "", "SSL User:CN=bob"},
		{"no super user", "config: {" + authorizer + ", super.users: 'User:x'}", "", "SASL_PLAINTEXT User:admin"},
		{"a certificate before SCRAM", "config: {" + authorizer + ", sasl.enabled.mechanisms: SCRAM-SHA-256}", "", "SSL User:admin"},
		{"the protocol of own credentials", "", "SASL_SSL", "SASL_SSL "},
		{"a protocol that no listener has", "listeners: ['SSL://:9093']", "PLAINTEXT", "--command-config has security.protocol=PLAINTEXT, but the listeners of lab l are SSL (SSL)"},
		{"a name outside the lab", "config: {advertised.listeners: 'PLAINTEXT://kafka.example:1'}", "", "PLAINTEXT User:ANONYMOUS kafka.example:1 10.9.0.1:9092"},
	} {
		plan, err := topology.Parse("lab.yaml", []byte("name: l\nnodes:\n  b:\n    kind: broker\n    addresses: 10.9.0.1\n    "+tt.node+"\n"))
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		var got string
		if a, err := chooseAccess(plan, []*topology.Node{&plan.Nodes[0]}, tt.protocol); err != nil {
			got = err.Error()
		} else {
			got = strings.Join([]string{a.listener, a.principal, a.routes[0].advertised, a.routes[0].bound.String()}, " ")
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: access = %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestAFullListenerIsAvoidedUnlessOnlyItHasASuperUser(t *testing.T) {
	t.Parallel()
	const authorizer = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	for _, tt := range []struct {
		config    string
		plaintext int    // its connections
		queue     uint32 // its accept queue
		want      string
	}{
		{"listener.name.plaintext.max.connections: 2", 1, 0, "PLAINTEXT"},
		{"listener.name.plaintext.max.connections: 2", 2, 0, "SASL_PLAINTEXT"},
		{"", 0, 1, "SASL_PLAINTEXT"},
		{"max.connections: 2", 2, 0, "PLAINTEXT"}, // all are full
		{"max.connections: 2, listener.name.plaintext.max.connections: 9", 2, 0, "PLAINTEXT"},
		{authorizer + ", super.users: 'User:ANONYMOUS'", 0, 1, "PLAINTEXT"},
	} {
		plan, err := topology.Parse("lab.yaml", []byte("name: l\nnodes:\n  b: {kind: broker, config: {"+tt.config+"}}\n"))
		if err != nil {
			t.Fatal(err)
		}
		n, local := &plan.Nodes[0], netip.MustParseAddrPort("10.9.0.1:9092")
		sockets := slices.Repeat([]sockdiag.Socket{{Local: local, State: sockdiag.Established}}, tt.plaintext)
		sockets = append(sockets, sockdiag.Socket{Local: local, State: sockdiag.Listen, Queue: tt.queue})
		a, err := chooseAccess(plan, []*topology.Node{n}, "", fullAmong(netlab.BrokerProperties(plan, n), sockets)...)
		if err != nil || a.listener != tt.want {
			t.Errorf("%+v: listener = %s, %v", tt, a.listener, err)
		}
	}
}

func TestAKafkaListenerIsInterBrokerOnlyIfTheLabFileSaysSo(t *testing.T) {
	t.Parallel()
	for config, want := range map[string]bool{"{}": false, "{inter.broker.listener.name: SSL}": true} {
		plan, err := topology.Parse("lab.yaml", []byte("name: l\nnodes:\n  k: {kind: kafka, version: 4.4.0, config: "+config+"}\n"))
		if err != nil {
			t.Fatal(err)
		}
		a, err := chooseAccess(plan, []*topology.Node{&plan.Nodes[0]}, "")
		if got := a.drawbacks&takesSlot == 0; err != nil || got != want {
			t.Errorf("config %s: %s is inter-broker = %v, %v, want %v", config, a.listener, got, err, want)
		}
	}
}
