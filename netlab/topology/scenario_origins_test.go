package topology

import (
	"fmt"
	"strings"
	"testing"
)

func TestASubnetsNameMeansAllOfItsPrefixes(t *testing.T) {
	t.Parallel()
	const head = `name: test
nodes:
  broker1: {kind: broker}
  lb: {kind: exec, cmd: [sleep, "9"], addresses: [192.0.2.9]}
subnets:
  dc: {cidr: ["fd00:1::/64", 10.1.0.0/24]}
  wide: {cidr: [10.2.0.0/24, 10.3.0.0/24, "fd00:2::/64"]}
  many: {count: 2, from: [10.8.0.0/16, "fd00:8::/48"], prefix: [24, 64]}
topics: {t: {}}
steps: [{connect: a, until: {connections: 3}}]
clients: {a: {count: 6, %s}}
`
	const app = ", app: java-producer, topic: t"
	// Each origin is its range, its first client, the number of its clients and that of its targets.
	for keys, want := range map[string]string{
		"from: dc":                  "fd00:1::/64 0+3 to 1; 10.1.0.0/24 3+3 to 1",
		"from: dc" + app:            "fd00:1::/64 0+6 to 1; 10.1.0.0/24 0+6 to 1",
		"from: 10.1.0.0/24" + app:   "10.1.0.0/24 0+6 to 1",
		"from: wide":                "10.2.0.0/24 0+2 to 1; 10.3.0.0/24 2+2 to 1; fd00:2::/64 4+2 to 1",
		"from: wide" + app:          "10.2.0.0/24 0+3 to 1; 10.3.0.0/24 3+3 to 1; fd00:2::/64 0+6 to 1",
		"from: many" + app:          "10.8.0.0/24 0+3 to 1; fd00:8::/64 0+3 to 1; 10.8.1.0/24 3+3 to 1; fd00:8:0:1::/64 3+3 to 1",
		"from: dc, to: lb":          "10.1.0.0/24 0+6 to 1",
		"from: dc, to: lb" + app:    "fd00:1::/64 0+6 to 0; 10.1.0.0/24 0+6 to 1",
		"from: 'fd00:1::7', to: lb": "node lb has no address",

		"from: dc, to: [lb, broker1]":              "node lb has no address",
		"addresses: [10.1.0.5, 'fd00:1::5']" + app: "10.1.0.5/32 0+6 to 1; fd00:1::5/128 0+6 to 1",
	} {
		lab, err := Parse("test.yaml", fmt.Appendf(nil, head, keys))
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", keys, err, want)
			}
			continue
		}
		var got []string
		for _, o := range lab.Scenario.Clients[0].Origins() {
			got = append(got, fmt.Sprintf("%s %d+%d to %d", o.From, o.First, o.Count, len(o.To)))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: origins = %q, want %s", keys, got, want)
		}
	}
}
