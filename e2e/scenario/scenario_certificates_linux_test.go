package scenario

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Each probe connects all its clients once, right after a change, so a network thread that still had the old store would be noticed.
const replacedStores = `name: replaced-stores
nodes:
  broker1: {kind: broker, cluster: main, config: {listener.name.ssl.ssl.client.auth: required}}
  broker2: {kind: broker, cluster: main}
  engine: {kind: engine, cluster: main}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {partitions: 2}}
clients:
  mtls: {count: 9, to: broker1, listener: SSL, user: alice}
  sasl: {count: 9, to: broker1, listener: SASL_SSL, user: bob}
  app: {count: 1, app: java-producer, topic: t, listener: PLAINTEXT}
steps:
  - certificate: {node: broker1, ca: new}
  - {connect: [mtls, sasl], until: {waiting: 0, failed: 18}}
  - disconnect: [mtls, sasl]
  - trust: {mtls: [new], sasl: [lab, new]}
  - {connect: [mtls, sasl], until: {connected: 18}}
  - disconnect: [mtls, sasl]
  - trust: {broker1: [new]}
  - {connect: [mtls, sasl], until: {mtls.failed: 9, sasl.connected: 9}}
  - disconnect: [mtls, sasl]
  - certificate: {user: alice, ca: new}
  - {connect: mtls, until: {connected: 9}}
  - disconnect: mtls
  - name: a stopped broker takes a change, and keeps the earlier ones
    stop: broker1
  - certificate: {node: broker1}
  - start: broker1
  - {connect: [mtls, sasl], until: {mtls.failed: 9, sasl.connected: 9}}
  - disconnect: [mtls, sasl]
  - trust: {mtls: [lab]}
  - {connect: [mtls, app], until: {mtls.connected: 9, app.working: 1}, timeout: 2m}
  - name: a broker's certificate expires
    certificate: {node: broker1, valid-for: 100ms}
    for: 100ms
  - {connect: sasl, until: {sasl.failed: 9}, assert: {mtls.connected: 9}}
  - disconnect: mtls
  - {connect: mtls, until: {mtls.failed: 9}}
`

func TestBrokersUseReplacedStoresWhenTheStepEnds(t *testing.T) {
	kit.Long(t, "it restarts a broker, and starts Apache Kafka three times")
	t.Parallel()
	for _, target := range []string{"brokerlab", "kafka"} {
		t.Run(target, func(t *testing.T) {
			t.Parallel()
			args := []string{harness.WriteFile(t, t.TempDir(), "stores.yaml", replacedStores)}
			if target == "kafka" {
				harness.NeedKafka(t, "4.4.0")
				harness.HoldJVMSlot(t)
				args = append(args, "--target", target)
			}
			if code, r := harness.RunScenarios(t, args...); code != 0 {
				t.Errorf("run = exit %d, want 0: %+v", code, r)
			}
		})
	}
}
