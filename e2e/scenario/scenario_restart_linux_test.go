package scenario

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestKafkaAppliesASecurityConfigAtTheRestartThatFollowsIt(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka twice")
	t.Parallel()
	harness.NeedKafka(t, "4.4.0")
	harness.HoldJVMSlot(t)
	file := harness.WriteFile(t, t.TempDir(), "mechanisms.yaml", `name: mechanisms
nodes: {broker1: {kind: kafka, config: {metadata.log.max.record.bytes.between.snapshots: 1}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {plain: {count: 2, listener: SASL_PLAINTEXT, user: alice, reconnect: java}}
steps:
  - {connect: plain, until: {connected: 2}, timeout: 2m}
  - config: {broker1: {sasl.enabled.mechanisms: SCRAM-SHA-512}}
  - {restart: broker1, until: {failed: ">= 2"}, assert: {connected: 0}}
`)
	if code, r := harness.RunScenarios(t, file); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}
