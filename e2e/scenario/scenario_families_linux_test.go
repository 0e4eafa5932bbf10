package scenario

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// expectBothFamiliesServed runs a listener on 0.0.0.0 with a client group of each address family.
func expectBothFamiliesServed(t *testing.T, target string) {
	t.Helper()
	const lab = `name: families
nodes: {b: {kind: broker, listeners: "SSL://0.0.0.0:9093"}}
subnets: {old: {cidr: 10.1.0.0/24}, new: {cidr: "fd00:40::/64"}}
users: {alice: {}}
clients: {v4: {count: 2, user: alice, from: old}, v6: {count: 2, user: alice, from: new}}
`
	for condition, want := range map[string]int{"v6.connected: 2, connections: 4": 0, "v6.connected: 0": 1} {
		steps := "steps: [{connect: v6, until: {v6.attempts: '>= 2'}}, {connect: v4, until: {v4.connected: 2}, assert: {" + condition + "}}]"
		code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", lab+steps), "--target", target)
		if code != want {
			t.Errorf("run with %s = exit %d, want %d: %+v", condition, code, want, r)
		}
	}
}

func TestAListenerOnTheIPv4WildcardServesIPv6Too(t *testing.T) {
	t.Parallel()
	expectBothFamiliesServed(t, "brokerlab")
}

func TestIPv6ClientsOfABrokerThatItsFileLimitsToIPv4AreRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	harness.WriteFile(t, dir, "compose.yaml", `services:
  kafka:
    image: apache/kafka:4.1.0
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9094
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9092,CONTROLLER://localhost:9094
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka.invalid:9092
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_OPTS: -Djava.net.preferIPv4Stack=true
`)
	for cidr, want := range map[string]int{"fd00:40::/64": 2, "10.1.0.0/24": 0} {
		file := harness.WriteFile(t, dir, "s.yaml", "name: families\nnodes: {b: {kind: broker, config-file: compose.yaml}}\n"+
			"subnets: {dc: {cidr: '"+cidr+"'}}\nclients: {a: {count: 2}}\nsteps: [{connect: a, until: {connected: 2}}]\n")
		harness.Brokerlab(t, "lab", "validate", file).Expect(t, want)
	}
}

func TestLongKafkasListenerOnTheIPv4WildcardServesIPv6Too(t *testing.T) {
	kit.Long(t, "it starts Kafka")
	harness.NeedKafka(t, "4.4.0")
	t.Parallel()
	harness.HoldJVMSlot(t)
	expectBothFamiliesServed(t, "kafka")
}
