package gates

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// The lines of the limits in the file of [limitedScenario].
const (
	nofilePlace = "compose.yaml:4"
	heapPlace   = "compose.yaml:6"
)

// limitedScenario writes a scenario whose broker has the limits of a Compose service, and returns its path.
func limitedScenario(t *testing.T, heap string, nofile int, rest string) string {
	t.Helper()
	dir := t.TempDir()
	harness.WriteFile(t, dir, "compose.yaml", fmt.Sprintf(`services:
  kafka:
    image: apache/kafka:4.4.0
    ulimits: {nofile: %d}
    environment:
      KAFKA_HEAP_OPTS: -Xmx%s
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
`, nofile, heap))
	return harness.WriteFile(t, dir, "s.yaml", `name: limited
subnets: {dc: {cidr: 10.1.0.0/16}}
nodes: {b: {kind: broker, config-file: compose.yaml}}
`+rest)
}

func connecting(clients int, timeout string) string {
	return fmt.Sprintf("clients: {a: {count: %d}}\nsteps: [{connect: a, until: {connected: 100%%}, timeout: %s}]\n",
		clients, timeout)
}

func expectEnd(t *testing.T, code int, r harness.ScenarioRun, wantCode int, wantPlace string) {
	t.Helper()
	if message := r.Scenarios[0].Message; code != wantCode || !strings.Contains(message, wantPlace) {
		t.Errorf("run = exit %d with %q, want exit %d and the place %q", code, message, wantCode, wantPlace)
	}
}

func TestClientsBeyondTheNofileOfAConfigFileFailWithItsLine(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, limitedScenario(t, "512m", 200, connecting(300, "5s")))
	harness.ExpectOnlyCause(t, code, r, harness.Cause{Kind: "limit", By: "nofile"})
	expectEnd(t, code, r, 1, nofilePlace)

	code, r = harness.RunScenarios(t, limitedScenario(t, "512m", 1024, connecting(300, "2m")))
	expectEnd(t, code, r, 0, "")
}

func TestPartitionsBeyondTheNofileOfAConfigFileAreRefusedWithItsLine(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, limitedScenario(t, "512m", 200, "topics: {t: {partitions: 150}}\n"+connecting(1, "2m")))
	expectEnd(t, code, r, 2, nofilePlace)
}

func TestKafkaStartsOnlyWithinTheLimitsOfItsConfigFile(t *testing.T) {
	t.Parallel()
	kit.Long(t, "it starts Apache Kafka")
	harness.NeedKafka(t, "4.4.0")
	harness.HoldJVMSlot(t)
	for _, c := range []struct {
		heap         string
		nofile, code int
		place        string
	}{
		{"32m", 65536, 2, heapPlace},
		{"128m", 65536, 2, heapPlace}, // with Java's cache, if there is one; the log cleaner's buffer does not fit
		{"512m", 40, 2, nofilePlace},
		{"512m", 140, 2, nofilePlace},
		{"512m", 65536, 0, ""},
		{"256m", 1024, 0, ""},
	} {
		code, r := harness.RunScenarios(t, limitedScenario(t, c.heap, c.nofile, connecting(3, "2m")), "--target", "kafka")
		expectEnd(t, code, r, c.code, c.place)
	}
}
