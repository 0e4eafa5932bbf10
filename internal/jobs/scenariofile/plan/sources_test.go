package plan

import (
	"net/netip"
	"testing"
)

func TestGroupsShareAddressesOnlyIfThereAreTooFew(t *testing.T) {
	for clients, want := range map[string]struct{ addresses, mostGroups int }{
		"a: {count: 10}, b: {count: 3, from: 10.1.0.7}":                                                   {11, 1},
		"z: {count: 10}, b: {count: 3, from: 10.1.0.7}":                                                   {11, 1},
		"a: {count: 10}, b: {count: 4, addresses: [10.1.0.2*3, 10.1.0.9]}":                                {12, 1},
		"a: {count: 10}, b: {count: 10}, c: {count: 4, from: 10.1.0.8/29}, d: {count: 2, from: 10.1.0.9}": {25, 1},
		"a: {count: 253}, b: {count: 3, from: 10.1.0.128}":                                                {254, 1},
		"a: {count: 250}, b: {count: 4, from: 10.1.0.0/25}":                                               {254, 1},
		"a: {count: 600}, b: {count: 3, from: 10.1.0.128}":                                                {254, 2},
		"a: {count: 3, from: 10.1.0.7}, b: {count: 3, from: 10.1.0.7}":                                    {1, 2},
	} {
		p := mustPlan(t, "name: s\nnodes: {k: {kind: broker}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\nclients: {"+clients+"}\n"+
			"steps: [{connect: b, until: {connected: 100%}}]")
		groupsAt := map[netip.Addr]map[string]bool{}
		mostGroups := 0
		for _, c := range p.groups() {
			for address := range p.Addresses(c) {
				groupsAt[address] = with(groupsAt[address], c.Name, true)
				mostGroups = max(mostGroups, len(groupsAt[address]))
				if len(c.Addresses) == 0 && !c.From.Contains(address) {
					t.Errorf("%s: group %s has the address %v, want one in %v", clients, c.Name, address, c.From)
				}
			}
		}
		if len(groupsAt) != want.addresses || mostGroups != want.mostGroups {
			t.Errorf("%s: %d addresses with up to %d groups, want %+v", clients, len(groupsAt), mostGroups, want)
		}
	}
}
