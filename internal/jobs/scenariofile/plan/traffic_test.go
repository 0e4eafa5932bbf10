package plan

import (
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAnExactUntilOnTrafficMeansAtLeast(t *testing.T) {
	const head = `name: s
nodes: {b: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {}}
clients: {p: {count: 1, behaviour: produce, topic: t}, c: {count: 1, app: java-consumer, topic: t}}
`
	for step, want := range map[string]string{
		"connect: p, until: {records: 5}":                      "records >= 5",
		"connect: [p, c], until: {p.records: 5}":               "p.records >= 5",
		"connect: [p, c], until: {responses: 5}":               "responses >= 5",
		"connect: [p, c], until: {records: 5}":                 "records = 5",
		"connect: c, until: {c.records: 5}":                    "c.records = 5",
		"connect: p, until: {refused: 5}":                      "refused = 5",
		"connect: p, until: {records: 0, connected: 1}":        "records = 0",
		"connect: p, until: {records: '<= 5', connected: 1}":   "records <= 5",
		"connect: p, for: 1s, assert: {records: 5, errors: 0}": "records = 5",
	} {
		lab, err := topology.Parse("s.yaml", []byte(head+"steps: [{"+step+"}]\n"))
		if err != nil {
			t.Fatal(err)
		}
		p, err := New("s.yaml", lab, Flags{})
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Checks()[0].String(); got != want {
			t.Errorf("%s: the first condition = %s, want %s", step, got, want)
		}
	}
}
