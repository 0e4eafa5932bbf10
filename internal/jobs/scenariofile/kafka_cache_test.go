package scenariofile

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestKafkaUsesItsCacheOnlyWhereNoVerdictDependsOnItsSpeed(t *testing.T) {
	const app = "app: java-producer, topic: t"
	for name, c := range map[string]struct {
		node, group, step string
		want              netlab.CachedStarts
	}{
		"a gate":              {step: "until: {working: 100%}, timeout: 60s", want: netlab.EveryStart},
		"no errors":           {step: "until: {working: 100%}, assert: {errors: 0}", want: netlab.EveryStart},
		"a library's backoff": {group: "reconnect: java", step: "until: {connected: 1}", want: netlab.EveryStart},
		"a latency":           {step: "assert: {delay.max: '< 5s'}", want: netlab.NoStart},
		"memory":              {step: "assert: {broker.rss: '< 1GiB'}", want: netlab.NoStart},
		"a short timeout":     {step: "until: {working: 100%}, timeout: 3s", want: netlab.FirstStart},
		"a duration":          {step: "for: 5s", want: netlab.FirstStart},
		"a count":             {step: "assert: {attempts: '< 9'}", want: netlab.FirstStart},
		"a property":          {group: app + ", properties: {delivery.timeout.ms: 4000}", want: netlab.FirstStart},
		"a client's timeout":  {group: "setup-timeout: 4s", want: netlab.FirstStart},
		"a client's backoff":  {group: "reconnect: {backoff: 4s}", want: netlab.FirstStart},
		"rare requests":       {group: app + ", every: 4s", want: netlab.FirstStart},
		"a program":           {step: "}, {exec: {in: dc, cmd: 'true'}", want: netlab.FirstStart},
		"a node's program":    {node: "lb: {kind: exec, cmd: [sleep, '9']}", want: netlab.FirstStart},
	} {
		text := fmt.Sprintf("name: s\nnodes: {b: {kind: kafka}, %s}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\ntopics: {t: {}}\n"+
			"clients: {a: {count: 1, %s}}\nsteps: [{connect: a, until: {connected: 1}}, {restart: b, %s}]\n",
			c.node, cmp.Or(c.group, app), c.step)
		lab, err := topology.Parse("s.yaml", []byte(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := cachedStarts(lab); got != c.want {
			t.Errorf("%s: cached starts = %d, want %d", name, got, c.want)
		}
	}
}
