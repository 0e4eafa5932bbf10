package topology

import (
	"fmt"
	"strings"
	"testing"
)

func TestAGroupCanListItsAddresses(t *testing.T) {
	t.Parallel()
	const head = `name: test
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: [10.1.0.0/24, 10.3.0.0/24, "fd00:1::/64"]}, office: {cidr: 10.2.0.0/24}}
steps: [{connect: apps, until: {connected: 3}}]
clients: {apps: {count: 3, addresses: %s}}
`
	for given, want := range map[string]string{
		"[10.1.0.7*2, 10.3.0.0]":  "dc [10.1.0.7 10.1.0.7 10.3.0.0]",
		`"fd00:1::5*9"`:           "dc [fd00:1::5 fd00:1::5 fd00:1::5]",
		"10.2.0.1":                "office [10.2.0.1]",
		"[10.1.0.7, 10.2.0.1]":    "10.2.0.1 differs from 10.1.0.7",
		`[10.1.0.7, "fd00:1::5"]`: "fd00:1::5 differs from 10.1.0.7",
		"10.9.0.1":                "not inside a subnet",
		"10.1.0.7*0":              "invalid address",
		"[]":                      "addresses is empty",
		"10.1.0.7, from: dc":      "not both",
	} {
		lab, err := Parse("test.yaml", fmt.Appendf(nil, head, given))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(lab.Scenario.Clients[0].Subnet, " ", lab.Scenario.Clients[0].Addresses)
		}
		if !strings.Contains(got, want) {
			t.Errorf("addresses: %s = %s, want %s", given, got, want)
		}
	}
}
