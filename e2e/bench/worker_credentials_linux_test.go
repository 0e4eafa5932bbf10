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
