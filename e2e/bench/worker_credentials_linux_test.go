package bench

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestARunDoesNotStartIfAWorkerLacksTheClientsCredentials(t *testing.T) {
	t.Parallel()
	topics := harness.StartBroker(t).Address("PLAINTEXT")
	b := harness.StartBroker(t)
	login := b.ClientProperties(t, "SASL_SSL", false)
	distrusting := strings.Replace(harness.ReadFile(t, login), b.PKI.CA, b.PKI.UntrustedCA, 1)
	withoutKey := harness.ReadFile(t, b.ClientProperties(t, "SSL", false))
	for name, c := range map[string]struct{ listener, coordinator, worker string }{
		"no-file":           {"SASL_SSL", login, ""},
		"another-mechanism": {"SASL_SSL", login, b.SCRAMProperties(t, "alice", "x")},
		"no-encryption":     {"SASL_PLAINTEXT", b.ClientProperties(t, "SASL_PLAINTEXT", false), login},
		"untrusted-broker":  {"SASL_SSL", login, harness.WriteFile(t, b.Dir, "distrusting.properties", distrusting)},
		"no-key-store":      {"SSL", b.ClientProperties(t, "SSL", true), harness.WriteFile(t, b.Dir, "keyless.properties", withoutKey)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			harness.Start(t, "fleet", "worker", "--bootstrap-server", topics, "--topic", name, "--name", "north", "--brokers-config", c.worker)
			for _, command := range []string{
				"fleet run --bootstrap-server %s --topic %s --brokers %s --brokers-config %s --connections 2 --hold 0",
				"bench connections --workers %[2]s@%[1]s --bootstrap-server %[3]s --command-config %[4]s --steps 2 --assert connected=2 --junit=",
			} {
				args := strings.Fields(fmt.Sprintf(command, topics, name, b.Address(c.listener), c.coordinator))
				harness.Brokerlab(t, args...).Expect(t, 2, "north", "--brokers-config")
			}
		})
	}
}

func TestAWorkerLogsInOnlyAtTheClusterOfItsOwnFile(t *testing.T) {
	t.Parallel()
	other := harness.StartBroker(t)
	topics := other.Address("PLAINTEXT")
	ownLogin := func(protocol string, b *harness.Broker) string {
		return harness.ReadFile(t, b.ClientProperties(t, protocol, false))
	}
	b := harness.StartBroker(t)
	peer := harness.StartBroker(t, "advertised.listeners=PLAINTEXT://"+b.Address("PLAINTEXT")+",SASL_PLAINTEXT://"+b.Address("SASL_PLAINTEXT"))
	plain, encrypted := ownLogin("SASL_PLAINTEXT", b), ownLogin("SASL_SSL", b)
	bothCAs := harness.WriteFile(t, b.Dir, "both.pem", harness.ReadFile(t, b.PKI.CA)+harness.ReadFile(t, other.PKI.CA))
	for name, c := range map[string]struct {
		listener, worker string
		status           int
	}{
		"its-bootstrap-server": {"SASL_PLAINTEXT", plain + "bootstrap.servers=" + b.Address("SASL_PLAINTEXT"), 0},
		"an-advertised-broker": {"SASL_PLAINTEXT", plain + "bootstrap.servers=" + peer.Address("SASL_PLAINTEXT"), 0},
		"its-trust-store":      {"SASL_SSL", encrypted, 0},
		"another-cluster":      {"SASL_PLAINTEXT", plain + "bootstrap.servers=" + other.Address("SASL_PLAINTEXT"), 2},
		"no-cluster":           {"SASL_PLAINTEXT", plain, 2},
		"another-trusted-one": {
			"SASL_SSL", encrypted + "ssl.truststore.location=" + bothCAs + "\nbootstrap.servers=" + other.Address("SASL_SSL"), 2,
		},
		"no-verification": {
			"SASL_SSL", "security.protocol=SASL_SSL\nsasl.mechanisms=PLAIN\nsasl.username=alice\nsasl.password=alice-secret\n" +
				"enable.ssl.certificate.verification=false\nssl.ca.location=" + b.PKI.CA, 2,
		},
	} {
		coordinator := harness.WriteFile(t, b.Dir, name+"-coordinator.properties", ownLogin(c.listener, b))
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := harness.WriteFile(t, b.Dir, name+".properties", c.worker)
			harness.Start(t, "fleet", "worker", "--bootstrap-server", topics, "--topic", name, "--name", "north", "--brokers-config", file)
			got := harness.Brokerlab(t, "fleet", "run", "--bootstrap-server", topics, "--topic", name, "--brokers", b.Address(c.listener),
				"--brokers-config", coordinator, "--connections", "2", "--hold", "0")
			got.Expect(t, c.status)
			if c.status != 0 {
				got.Expect(t, 2, "north", "bootstrap.servers")
			}
		})
	}
}

func TestOnlyAPasswordThatALabMadeUpGoesToTheWorkers(t *testing.T) {
	t.Parallel()
	lab := harness.UpLab(t, "broker", t.TempDir(), `
nodes: {b: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
users: {alice: {}, till: {password: from-production}}`)
	topics := harness.StartBroker(t).Address("PLAINTEXT")
	harness.Start(t, "fleet", "worker", "--bootstrap-server", topics, "--topic", "fleet")
	for user, status := range map[string]int{"alice": 0, "till": 2} {
		harness.Brokerlab(t, "bench", "connections", "--lab", lab, "--listener", "SASL_SSL", "--user", user, "--workers", "fleet@"+topics,
			"--steps", "2", "--settle", "0", "--assert", "connected=2", "--junit=").Expect(t, status)
	}
}
