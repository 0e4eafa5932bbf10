package topology

import (
	"fmt"
	"strings"
	"testing"
)

func TestAGroupCanComeFromAllSubnetsOfOneKey(t *testing.T) {
	t.Parallel()
	const head = `name: test
nodes: {b: {kind: broker, addresses: [192.0.2.1, "fd00:9::1"]}}
subnets:
  sites: {count: 2, from: [10.8.0.0/16, "fd00:8::/48"]}
  nats: {count: 2, from: 10.9.0.0/24, prefix: 32}
steps: [{connect: apps, until: {connected: 3}}]
clients: {apps: {%s}}
`
	for given, want := range map[string]string{
		"count: 3, from: sites": "[{sites-1 10.8.0.0/24 [{b 192.0.2.1:9092}]} {sites-1 fd00:8::/64 [{b [fd00:9::1]:9092}]} " +
			"{sites-2 10.8.1.0/24 [{b 192.0.2.1:9092}]} {sites-2 fd00:8:0:1::/64 [{b [fd00:9::1]:9092}]}]",
		"count: 3, from: sites-2":                                              "[{sites-2 10.8.1.0/24 [{b 192.0.2.1:9092}]}]",
		"count: 3, from: site":                                                 "did you mean",
		"count: 129024, from: nats":                                            "{nats-2 10.9.0.1/32",
		"count: 129025, from: nats":                                            "64513 clients do not fit",
		"count: 3, from: sites, parallel: 0":                                   "parallel is 0",
		"count: 3, from: sites, order: by-broker":                              "needs parallel or rate",
		"count: 3, from: sites, order: random":                                 "by-broker",
		"count: 3, from: sites, order: by-broker, rate: 1, app: java-producer": "decides order",
	} {
		lab, err := Parse("test.yaml", fmt.Appendf(nil, head, given))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(lab.Scenario.Clients[0].Origins())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s = %s, want %s", given, got, want)
		}
	}
}
