package target

import (
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestConnectionsAreGroupedByTheSubnetsOfALab(t *testing.T) {
	t.Parallel()
	lab, err := topology.Load("../../../examples/quickstart.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for servers, want := range map[string]bool{
		"127.0.0.1:29192": true, "localhost:29195": true, "[::1]:29192": true,
		"127.0.0.1:9092": false, "broker1:29192": false, "10.0.0.1:29192": false,
	} {
		if got := exposesAny(lab, []string{servers}); got != want {
			t.Errorf("exposesAny(quickstart, %s) = %v, want %v", servers, got, want)
		}
	}
	subnet := lab.Subnets[0]
	known := subnetsOf(lab)
	node := lab.Nodes[0].Addresses[0].String()
	inside := subnet.Prefixes[0].Addr().Next().String()
	for address, want := range map[string]string{
		inside: subnet.Prefixes[0].String() + " " + subnet.Name, "192.0.2.77": "192.0.2.0/24", "2001:db8:9:9::1": "2001:db8:9:9::/64", "?": "?",
		node: node + "/32 (node " + lab.Nodes[0].Name + ")", "169.254.0.1": "169.254.0.1/32 (exposed ports)", "127.0.0.1": "127.0.0.0/8 (loopback)",
	} {
		if got := SubnetIn(address, known, [2]int{24, 64}); got != want {
			t.Errorf("subnetIn(%s) = %q, want %q", address, got, want)
		}
	}
}
