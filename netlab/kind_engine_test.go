package netlab

import (
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAnEngineGetsTheTopicAndGroupConfigsOnWhichItsBrokersAgree(t *testing.T) {
	t.Parallel()
	const two = "brokers: 2\ndefaults: {broker: {config: {message.max.bytes: 500, max.connections: 5}}}\n"
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"no configs":    {"brokers: 2\n", nil},
		"defaults":      {two, []string{"--set", "message.max.bytes=500"}},
		"two values":    {two + "nodes: {broker2: {config: {message.max.bytes: 600}}}\n", nil},
		"removed":       {two + "nodes: {broker2: {config: {message.max.bytes: ''}}}\n", nil},
		"on one broker": {"brokers: 2\nnodes: {broker1: {config: {group.max.size: 5}}}\n", nil},
		"a provider":    {"brokers: 1\nnodes: {broker1: {config: {group.max.size: '${env:SIZE}'}}}\n", nil},
		"an engine node beside a standalone broker": {
			`nodes:
  engine: {kind: engine, cluster: c}
  a: {kind: broker, cluster: c, config: {group.max.size: 5, log.cleanup.policy: "compact,delete"}}
  b: {kind: broker, cluster: c, config: {group.max.size: " 5", log.cleanup.policy: "compact, delete"}}
  other: {kind: broker, config: {group.max.size: 6}}
`,
			[]string{"--set", "group.max.size=5", "--set", "log.cleanup.policy=compact,delete"},
		},
	} {
		lab, err := topology.Parse("lab.yaml", []byte("name: x\n"+c.text))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		p, err := engineKind{}.command("dir", &labState{Lab: lab}, lab.NodeNamed("engine"))
		got := p.args[slices.Index(p.args, "--data")+2:]
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: the last arguments = %q, %v, want %q", name, got, err, c.want)
		}
	}
}
