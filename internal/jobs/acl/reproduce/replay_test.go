package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// connection returns a client's connection to a broker. Broker 0 has the address 10.0.0.1. The listener's name is also
// its protocol.
func connection(broker int, user, from, listener string) snapshot.Connection {
	return snapshot.Connection{
		Broker: broker, Principal: user, Listener: listener, Protocol: listener, Software: "apache-kafka-java", SoftwareVersion: "3.9.1",
		Client: netip.AddrPortFrom(netip.MustParseAddr(from), 1), Local: netip.MustParseAddrPort(fmt.Sprintf("10.0.0.%d:9092", broker+1)),
	}
}

// replayCase is the input of a scenario.
type replayCase struct {
	connections []snapshot.Connection
	properties  map[string]string
	acls        []acl.Binding
	maxClients  int
}

// plan writes the scenario and reads it back. It counts the clients by "node listener principal address", with the principals
// that the lab's brokers would give them.
func (c replayCase) plan(t *testing.T) (*topology.Lab, map[string]int) {
	t.Helper()
	config, err := serverconfig.FromMap(c.properties)
	if err != nil {
		t.Fatal(err)
	}
	s := &snapshot.Snapshot{Connections: c.connections, Brokers: []snapshot.Broker{{NodeID: 7}, {NodeID: 8}, {NodeID: -1, Source: "a\nb: c"}}}
	setup, err := PlanReplay(Source{Name: "test", Rules: c.acls}, config, kafkaversion.Default(), nil, Population{s, cmp.Or(c.maxClients, 15_000), 5})
	if err != nil {
		t.Fatal(err)
	}
	files, err := setup.Files("lab.yaml")
	dir := t.TempDir()
	for _, f := range files {
		err = cmp.Or(err, os.WriteFile(filepath.Join(dir, f.Name), f.Content, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	lab, err := topology.Load(filepath.Join(dir, "lab.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return lab, countClients(t, lab)
}

// countClients returns the number of the scenario's clients for each "BROKER LISTENER PRINCIPAL ADDRESS". The principal
// is the one that broker1's config gives the client.
func countClients(t *testing.T, lab *topology.Lab) map[string]int {
	t.Helper()
	config, err := serverconfig.FromMap(netlab.BrokerProperties(lab, lab.NodeNamed("broker1")))
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for i := range lab.Scenario.Clients {
		g := &lab.Scenario.Clients[i]
		l, errListener := config.Listener(g.Listener.Name)
		credential := principal.Credential{User: g.User.SASLName()}
		if g.User.DN != "" {
			credential.Subject, _ = principal.Canonical(g.User.DN)
		}
		clientPrincipal, err := l.Principal(credential)
		if err = cmp.Or(errListener, err); err != nil || len(g.Addresses) != g.Count {
			t.Fatalf("group %s has %d addresses for %d clients: %v", g.Name, len(g.Addresses), g.Count, err)
		}
		for _, a := range g.Addresses {
			counts[fmt.Sprint(g.Broker, " ", l.Name, " ", clientPrincipal, " ", a)]++
		}
	}
	return counts
}

func wantPopulation(t *testing.T, got, want map[string]int) {
	t.Helper()
	if !maps.Equal(got, want) {
		t.Errorf("the clients are\n%.2000s\nwant\n%.2000s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func wantNotes(t *testing.T, lab *topology.Lab, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if notes := strings.Join(lab.Notes, "\n"); !strings.Contains(notes, text) {
			t.Errorf("no note has %q:\n%s", text, notes)
		}
	}
}

func TestAScenarioKeepsPrincipalsAndAddresses(t *testing.T) {
	t.Parallel()
	var c replayCase
	want := map[string]int{}
	addresses := []string{"10.1.0.0", "10.1.0.255", "198.18.0.1", "192.0.2.254", "fd00:6c61:62::1", "2001:db8::1"}
	for i, name := range []string{
		"alice", "CN=ann,OU=a\\, b,O=Example", "CN=a, O=b", "etl/w1@EXAMPLE.COM", `a: "b" #c $(x) ${y} {{z}}`, `Zoë,/\$1 x`, "true", "007", "_", "lab-admin",
		"spiffe://a/b+c", " a ", strings.Repeat("x", 300), "unknown", "broker1",
	} {
		for _, listener := range []string{"SSL", "SASL_SSL"} {
			from := addresses[i%len(addresses)]
			c.connections = append(c.connections, connection(0, "User:"+name, from, listener), connection(0, "User:"+name, from, listener), connection(2, "User:"+name, from, listener))
			want["broker1 "+listener+" User:"+name+" "+from], want["broker2 "+listener+" User:"+name+" "+from] = 2, 1
		}
	}
	_, got := c.plan(t)
	wantPopulation(t, got, want)

	c.properties = map[string]string{"listeners": "SSL://:1,SASL_SSL://:2", "ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=(.*),O=x$/$1/L"}
	for _, host := range []string{"10.1.0.128/25", "198.18.0.0/15", "2001:db8::/32"} {
		c.acls = append(c.acls, acl.Binding{Pattern: acl.Pattern{Type: acl.Topic, Name: "t", Kind: acl.Literal}, Principal: "User:alice", Host: host, Operation: acl.Read, Permission: acl.Allow})
	}
	lab, got := c.plan(t)
	wantPopulation(t, got, want)
	if len(lab.ACLs) != 3 || len(lab.Expect) == 0 {
		t.Errorf("the file has %d ACLs and %d expectations, want 3 and some", len(lab.ACLs), len(lab.Expect))
	}
}

func TestAScenarioNamesWhatItDoesNotReproduce(t *testing.T) {
	t.Parallel()
	own, controller := connection(0, "User:admin", "10.1.0.1", "SASL_SSL"), connection(0, "User:kafka", "10.0.0.9", "QUORUM")
	own.Software = "brokerlab"
	lab, got := replayCase{
		connections: []snapshot.Connection{
			own, controller, connection(0, "User:kafka", "10.0.0.2", "SSL"), connection(0, "", "10.1.0.1", "SASL_SSL"),
			connection(0, "User:a", "127.0.0.1", "SASL_SSL"), connection(0, "User:a", "198.19.0.1", "SASL_SSL"), connection(0, "User:a", "fe80::1%eth0", "SASL_SSL"),
			connection(0, "Group:g", "10.1.0.1", "SASL_SSL"), connection(1, "User:a", "10.0.0.1", "SASL_SSL"), connection(1, "User:a", "10.1.0.1", "SSL"),
		},
		properties: map[string]string{
			"listeners": "SSL://:1,SASL_SSL://:2,QUORUM://:3", "controller.listener.names": "QUORUM", "inter.broker.listener.name": "SSL",
			"listener.security.protocol.map": "SSL:SSL,SASL_SSL:SASL_SSL,QUORUM:SSL", "sasl.enabled.mechanisms": "GSSAPI",
			"max.connections": "50", "max.connections.per.ip.overrides": "10.1.0.1:5,gateway:9", "listener.name.quorum.max.connections": "1",
		},
	}.plan(t)
	wantPopulation(t, got, map[string]int{
		"broker1 SASL_SSL User:a 198.19.0.1": 1, "broker1 SASL_SSL User:a 198.19.0.2": 1, "broker1 SASL_SSL User:a fd00:6c61:62:1::1": 1,
		"broker1 SASL_SSL User:unknown 10.1.0.1": 1, "broker2 SASL_SSL User:a 10.0.0.1": 1, "broker2 SSL User:a 10.1.0.1": 1,
	})
	wantNotes(t, lab, "the one that listed them (1)", "replication (1) are left out: QUORUM", "other brokers (1) are left out: 10.0.0.2", "not authenticated (1)",
		"127.0.0.1 is 198.19.0.2", "User:unknown: Group:g", "Kerberos", "ssl.client.auth=none does not explain", "with a host name")
	if config := lab.NodeNamed("broker2").Config; config["max.connections"] != "50" || config["max.connections.per.ip.overrides"] != "10.1.0.1:5" ||
		config["listener.name.quorum.max.connections"] != "" || config["authorizer.class.name"] != "" {
		t.Errorf("the config is %v, want the limits of the clients and no authorizer", config)
	}
}

func TestKernelRowsGetTheirListenerFromThePort(t *testing.T) {
	t.Parallel()
	var c replayCase
	for port := range uint16(3) {
		c.connections = append(c.connections, snapshot.Connection{
			KernelOnly: true, TLS: port == 1, Client: netip.MustParseAddrPort("10.1.0.1:1"), Local: netip.AddrPortFrom(netip.MustParseAddr("10.0.0.1"), 9092+port),
		})
	}
	lab, got := c.plan(t)
	wantPopulation(t, got, map[string]int{
		"broker1 PORT_9092 User:ANONYMOUS 10.1.0.1": 1, "broker1 PORT_9093 User:ANONYMOUS 10.1.0.1": 1, "broker1 PORT_9094 User:ANONYMOUS 10.1.0.1": 1,
	})
	wantNotes(t, lab, "without a known principal (3)", "PORT_9092: PLAINTEXT is assumed", "PORT_9093: SSL is assumed")

	c.properties = map[string]string{"listeners": "SASL_SSL://:9092,SSL://:9093", "ssl.client.auth": "required"}
	lab, got = c.plan(t)
	wantPopulation(t, got, map[string]int{"broker1 SASL_SSL User:unknown 10.1.0.1": 1, "broker1 SSL User:unknown 10.1.0.1": 1})
	wantNotes(t, lab, "not listeners of the properties (1) are left out: 9094")
}

func TestALargeSnapshotIsReducedToOneMachine(t *testing.T) {
	t.Parallel()
	c := replayCase{connections: []snapshot.Connection{connection(1, "User:rare", "10.1.0.1", "SASL_SSL")}, maxClients: 901}
	want := map[string]int{"broker1 SASL_SSL User:rare 10.1.0.1": 1}
	for i := range 600 {
		from := fmt.Sprintf("10.%d.%d.1", 1+i/200, i%200)
		c.connections = append(c.connections, connection(1, "User:many", from, "SASL_SSL"))
		if want["broker1 SASL_SSL User:many "+from] = 1; i < 300 {
			c.connections = append(c.connections, connection(0, "User:many", from, "SASL_SSL"))
		}
	}
	if lab, got := c.plan(t); len(got) != 901 || len(lab.Subnets) != 1 {
		t.Errorf("at the limit there are %d clients in %d subnets, want 901 in 1", len(got), len(lab.Subnets))
	}
	c.maxClients = 900
	lab, got := c.plan(t)
	wantPopulation(t, got, want)
	wantNotes(t, lab, "brokers (1 of 2) and their connections (300) are left out", "all of their networks (600)")

	c.maxClients = 61
	if lab, got = c.plan(t); len(got) != 61 || got["broker1 SASL_SSL User:rare 10.1.0.1"] != 1 || got["broker1 SASL_SSL User:many 10.3.190.1"] != 1 {
		t.Errorf("the sample is %v, want 61 clients with the rare principal and every tenth address", got)
	}
	wantNotes(t, lab, "sample of 61 of the 601 connections of node 8, with 2 of their 2 principals")
}

func TestASampleThatHidesAnExceededLimitIsRefused(t *testing.T) {
	t.Parallel()
	s := &snapshot.Snapshot{Brokers: []snapshot.Broker{{NodeID: 7}}}
	for i := range 100 {
		s.Connections = append(s.Connections, connection(0, "User:a", fmt.Sprintf("10.1.0.%d", 1+i%2), "SASL_SSL"))
	}
	for _, c := range []struct {
		key, value string
		isRefused  bool
	}{
		{"max.connections", "99", true},
		{"max.connections", "100", false},
		{"max.connections", "19", false}, // the sample exceeds it too
		{"listener.name.sasl_ssl.max.connections", "99", true},
		{"max.connections.per.ip", "49", true},
		{"max.connections.per.ip", "50", false},
		{"max.connections.per.ip.overrides", "10.1.0.2:49", true},
		{"max.connections.per.ip.overrides", "10.1.0.3:1", false},
	} {
		properties := map[string]string{"max.connections": "10"} // which the sample exceeds too
		properties[c.key] = c.value
		config, err := serverconfig.FromMap(properties)
		if err != nil {
			t.Fatal(err)
		}
		_, err = PlanReplay(Source{Name: "test"}, config, kafkaversion.Default(), nil, Population{s, 20, 5})
		if (err != nil) != c.isRefused || err != nil && !strings.Contains(err.Error(), c.key) {
			t.Errorf("with %s=%s, PlanReplay() = %v, want a refusal: %t", c.key, c.value, err, c.isRefused)
		}
	}
}

func TestAScenarioStaysWithinTheSizeOfALabFile(t *testing.T) {
	t.Parallel()
	var c replayCase
	for i := range 12_000 {
		who := fmt.Sprintf("User:a-principal-with-a-long-name-%d", i%3000)
		c.connections = append(c.connections, connection(0, who, fmt.Sprintf("2001:%x:1234:5678:9abc:def0:1234:5678", i), "SASL_SSL"))
	}
	lab, got := c.plan(t)
	if len(got) < 1000 {
		t.Errorf("the scenario has %d clients, want at least 1000", len(got))
	}
	wantNotes(t, lab, fmt.Sprintf("sample of %d of the 12000 connections", len(got)), "of their 3000 principals")
}

func TestMovedClientsKeepTheirLimits(t *testing.T) {
	t.Parallel()
	lab, got := replayCase{
		connections: []snapshot.Connection{connection(0, "User:a", "127.0.9.9", "SASL_SSL"), connection(0, "User:a", "fe80::5%1", "SASL_SSL")},
		properties:  map[string]string{overridesKey: "127.0.9.9:1,198.19.0.1:7,fe80::5:2"},
		acls: []acl.Binding{
			{Pattern: acl.Pattern{Type: acl.Topic, Name: "t", Kind: acl.Literal}, Principal: "User:a", Host: "*", Operation: acl.Read, Permission: acl.Allow},
		},
	}.plan(t)
	wantPopulation(t, got, map[string]int{"broker1 SASL_SSL User:a 198.19.0.2": 1, "broker1 SASL_SSL User:a fd00:6c61:62:1::1": 1})
	if got, want := lab.NodeNamed("broker1").Config[overridesKey], "127.0.9.9:1,198.19.0.1:7,fe80::5:2,198.19.0.2:1,fd00:6c61:62:1::1:2"; got != want {
		t.Errorf("the overrides are %s, want %s", got, want)
	}
	wantNotes(t, lab, "keep their limits", "ACLs for the original addresses no longer apply")
}

func TestSoftwareThatKafkaWouldRefuseBecomesUnknown(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"1.0/", "/1.0", "1/0", "1.0-", "1.0\n", "1 0"} {
		c := connection(0, "User:a", "10.1.0.1", "SASL_SSL")
		c.SoftwareVersion = version
		lab, _ := replayCase{connections: []snapshot.Connection{c}}.plan(t)
		group := &lab.Scenario.Clients[0]
		if got := group.Software + "/" + group.SoftwareVersion; got != "unknown/unknown" {
			t.Errorf("software for the version %q = %s, want unknown/unknown", version, got)
		}
	}
}
