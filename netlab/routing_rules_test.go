package netlab

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// canReach reports whether port 80 of an address can be reached from a subnet within a second.
func canReach(t *testing.T, s *Subnet, to netip.Addr) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	c, err := s.Dial(ctx, netip.Addr{}, netip.AddrPortFrom(to, 80))
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// wantCuts checks that the lab's status lists exactly these cuts.
func wantCuts(t *testing.T, lab *Lab, want ...Cut) {
	t.Helper()
	st, err := lab.Inspect(testContext(t))
	if err != nil || !slices.Equal(st.Cuts, want) {
		t.Errorf("Inspect = cuts %v, %v, want %v", st.Cuts, err, want)
	}
}

func TestCutPartitionsOnlyTheTwoMembers(t *testing.T) {
	t.Parallel()
	lab := startLab(t, `
nodes:
  web: {kind: exec, SERVE "80"], ports: [80]}
  other: {kind: exec, SERVE "80"], ports: [80]}
subnets: {office: {cidr: [10.1.0.0/24, "fd00:1::/64"]}, home: {cidr: 10.2.0.0/24}}
`, Options{})
	office, home := mustSubnet(t, lab, "office"), mustSubnet(t, lab, "home")
	otherNode, err := lab.Node("other")
	if err != nil {
		t.Fatal(err)
	}
	openConn, err := office.Dialer(netip.MustParseAddr("10.1.0.7"))(testContext(t), "tcp", "web:80")
	if err != nil {
		t.Fatal(err)
	}
	defer openConn.Close()
	readGreeting(t, openConn)
	for range 2 { // Cut twice, to check that it is idempotent.
		if err := lab.Cut(testContext(t), "office", "web"); err != nil {
			t.Fatal(err)
		}
	}
	wantCuts(t, lab, Cut{"web", "office"})
	if _, err := openConn.Write([]byte("later\n")); err != nil {
		t.Fatal(err)
	}
	v6 := webNode(t, lab).Addr(true)
	for _, to := range []netip.Addr{webNode(t, lab).Addr(false), v6} {
		if to.IsValid() && canReach(t, office, to) {
			t.Errorf("dial %s from office = nil while the two are cut from each other, want an error", to)
		}
	}
	if !canReach(t, home, webNode(t, lab).Addr(false)) || !canReach(t, office, otherNode.Addr(false)) {
		t.Error("the cut stopped others, want only those two")
	}
	for range 2 {
		if err := lab.Heal(testContext(t), "web", "office"); err != nil {
			t.Fatal(err)
		}
	}
	wantCuts(t, lab)
	setDeadline(t, openConn)
	answer := make([]byte, 6)
	if _, err := openConn.Read(answer); err != nil || string(answer) != "later\n" {
		t.Errorf("the old connection answers %q, %v after the heal, want what was sent meanwhile", answer, err)
	}
	for _, wrong := range [][2]string{{"web", "nobody"}, {"web", "web"}} {
		if err := lab.Cut(testContext(t), wrong[0], wrong[1]); err == nil {
			t.Errorf("Cut(%q) = nil, want an error", wrong)
		}
	}
}

func TestOnlyBrokersOfItsClusterReachAnEngine(t *testing.T) {
	t.Parallel()
	lab := startLab(t, `
nodes:
  web: {kind: exec, SERVE "80"], ports: [80]}
  other: {kind: exec, SERVE "80"], ports: [80]}
subnets: {face: {cidr: [10.1.0.0/24, "fd00:1::/64"]}, client: {cidr: [10.2.0.0/24, "fd00:2::/64"]}}
`, Options{})
	// Describe the same network as a cluster: the node "web" is the engine, and the subnet "face" is its only broker.
	asCluster := &topology.Lab{Nodes: []topology.Node{{Name: "web", Kind: topology.Engine, Cluster: "c"}, {Name: "face", Kind: topology.Broker, Cluster: "c"}}}
	router := &lazyNetns{labDir: lab.dir, name: routerName}
	ns, err := router.Netns()
	if err != nil {
		t.Fatal(err)
	}
	defer router.close() //nolint:errcheck // the handle's thread exits even if close fails
	err = ns.Do(func() error { return restrictEngineAccess(asCluster, labMembers(lab.state.Lab)) })
	if err != nil {
		t.Fatal(err)
	}
	brokerSubnet, client := mustSubnet(t, lab, "face"), mustSubnet(t, lab, "client")
	otherNode, err := lab.Node("other")
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range webNode(t, lab).Addresses {
		if !canReach(t, brokerSubnet, to) {
			t.Errorf("dial %s from its broker = an error, want nil", to)
		}
		if canReach(t, client, to) {
			t.Errorf("dial %s from a client = nil, want an error", to)
		}
	}
	if !canReach(t, client, otherNode.Addr(false)) {
		t.Error("a client reaches nobody else either")
	}
}

func TestBrokersOfAClusterAreConfiguredWithItsEngine(t *testing.T) {
	t.Parallel()
	got := prepareFirstNode(t, "brokers: 2", "")
	for key, want := range map[string]string{
		"node.id": "1", "engine.bootstrap.servers": "198.18.0.3:9192", "metadata.bootstrap.servers": "198.18.0.3:9191",
	} {
		if got[key] != want {
			t.Errorf("%s = %q, want %q", key, got[key], want)
		}
	}
	got = prepareFirstNode(t, "brokers: 2\nengine: kafka", "")
	for key, want := range map[string]string{
		"engine.bootstrap.servers": "kafka1:9093,kafka2:9093", "engine.security.protocol": "SSL", "engine.ssl.keystore.type": "PEM",
		"engine.ssl.keystore.location": "HOME/tls/node-broker1.pem", "engine.ssl.truststore.location": "HOME/tls/ca.pem", "metadata.bootstrap.servers": "",
	} {
		if got[key] != want {
			t.Errorf("%s = %q, want %q", key, got[key], want)
		}
	}
	got = prepareFirstNode(t, "brokers: 1\nengine: kafka\ndefaults: {kafka: {listeners: 'SASL_SSL://:9095'}}", "")
	if want := `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin-secret";`; got["engine.sasl.jaas.config"] != want {
		t.Errorf("engine.sasl.jaas.config = %q, want %q", got["engine.sasl.jaas.config"], want)
	}
	got = prepareFirstNode(t, "nodes: {a: {kind: kafka, cluster: c}, b: {kind: broker, cluster: c, addresses: 10.0.0.7}}", "")
	if want := "User:admin;User:CN=a;User:b"; got["super.users"] != want || got["max.connections.per.ip.overrides"] != "127.0.0.1:2147483647,10.0.0.7:2147483647" {
		t.Errorf("super.users, max.connections.per.ip.overrides = %q, %q, want %q and room for the broker", got["super.users"], got["max.connections.per.ip.overrides"], want)
	}
}

func TestClientPropertiesListAllBrokersOfACluster(t *testing.T) {
	t.Parallel()
	lab, err := topology.Parse("lab.yaml", []byte("name: x\nusers: {eve: {}}\nbrokers: 2\nengine: kafka\nnodes: {other: {kind: broker}}"))
	if err != nil {
		t.Fatal(err)
	}
	dir := labDir(t.TempDir())
	if err := dir.writeClientProperties(lab); err != nil {
		t.Fatal(err)
	}
	const want = "bootstrap.servers=broker1:9093,broker2:9093\n"
	if got := string(readFile(t, dir.propertiesPath("SSL", "eve"))); got[:len(want)] != want {
		t.Errorf("eve.properties = %s, want both faces and nobody else", got)
	}
}
