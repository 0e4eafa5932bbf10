package scenario

import (
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestRealJavaGroupsPushTheirConfigsIfEnabled(t *testing.T) {
	kit.Long(t, "it starts several JVMs")
	t.Parallel()
	harness.NeedRealLibraries(t)
	harness.HoldJVMSlot(t)
	file := func(config, enable string) string {
		return harness.WriteFile(t, t.TempDir(), "s.yaml", `name: push
nodes: {broker1: {kind: broker, config: {`+config+`}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {}}
clients:
  asks: {count: 2, app: java-producer, topic: t, listener: SASL_SSL, user: alice, addresses: [10.1.0.7, 10.1.0.8],
    properties: {enable.config.push: `+enable+`, config.push.timeout.ms: 60000, linger.ms: 7}}
  quiet: {count: 1, app: java-consumer, topic: t}
steps:
  - {connect: [asks, quiet], until: {working: 3}, timeout: 2m}
`)
	}
	pushed := file("client.config.policy.class.name: store", "true")
	harness.WriteFile(t, filepath.Dir(pushed), "s.yaml", harness.ReadFile(t, pushed)+`  - exec:
      in: dc
      cmd: `+harness.BinaryPath(t)+` clients show --bootstrap-server broker1:9095 --command-config $BROKERLAB_LAB_DIR/properties/sasl_ssl/admin.properties | xargs
    output: '^node 1 User:alice client-id asks 10.1.0.[78] .* linger.ms 7 long set .*client-id asks 10.1.0.[78] .* linger.ms 7 long set[^q]*$'
`)
	expectReal(t, 0, []string{"1 passed"}, pushed)
	expectReal(t, 2, []string{"group asks will push nothing"}, file("", "true"))
	expectReal(t, 2, []string{"Invalid value maybe for configuration enable.config.push"}, file("", "maybe"))
}
