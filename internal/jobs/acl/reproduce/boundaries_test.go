package reproduce

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// expectedReads returns the sorted addresses from which a setup expects that ann may, or may not, read the topic a.
func expectedReads(s *Setup, allow bool) []string {
	var addresses []string
	for _, row := range s.Expect {
		isExpected := func(c Expected) bool { return c.Operation == acl.Read && c.Allow == allow }
		if row.Principal == "User:ann" && row.Name == "a" && slices.ContainsFunc(row.Cells, isExpected) {
			addresses = append(addresses, row.From.String())
		}
	}
	return addresses
}

func TestTheNearestAddressWithTheOtherDecisionIsTestedOnEachSide(t *testing.T) {
	from := func(host string) acl.Binding { return allowRead("User:ann", host, "a") }
	for name, test := range map[string]struct {
		acls  []acl.Binding
		allow bool // the decision at the wanted addresses
		want  []string
	}{
		"adjacent hosts":          {[]acl.Binding{from("10.1.0.16"), from("10.1.0.17")}, false, []string{"10.1.0.15", "10.1.0.18"}},
		"an IPv6 range":           {[]acl.Binding{from("2001:db8::10/124")}, false, []string{"2001:db8::f", "2001:db8::20"}},
		"beside everybody's":      {[]acl.Binding{from("10.1.0.16"), allowRead("User:*", "10.1.0.0/28", "*")}, false, []string{"10.0.255.255", "10.1.0.17"}},
		"at and beyond a DENY":    {[]acl.Binding{from("10.1.0.16"), deny(allowOnHost("10.1.0.17", acl.All))}, false, []string{"10.1.0.15", "10.1.0.17", "10.1.0.18"}},
		"beyond loopback":         {[]acl.Binding{from("126.0.0.0/8")}, false, []string{"125.255.255.255", "128.0.0.0"}},
		"a loopback host":         {[]acl.Binding{from("127.0.0.1")}, false, []string{"126.255.255.255", "128.0.0.0"}},
		"below multicast":         {[]acl.Binding{from("223.0.0.0/8")}, false, []string{"222.255.255.255"}},
		"the broker's first pick": {[]acl.Binding{from("198.18.0.2/31")}, false, []string{"198.18.0.1", "198.18.0.4"}},
		"a whole family":          {[]acl.Binding{from("0.0.0.0/0")}, false, []string{"2001:db8:ffff::1"}},
		"adjacent DENY ACLs": {
			[]acl.Binding{from("*"), deny(from("10.1.0.0/24")), deny(from("10.1.1.0/24"))},
			true,
			[]string{"10.0.255.255", "10.1.2.0", "203.0.113.1", "2001:db8:ffff::1"},
		},
		"a DENY far from an ALLOW": {
			[]acl.Binding{deny(allowRead("User:*", "10.5.0.1", "*")), from("10.1.0.0/30"), from("10.9.0.0/30")},
			true,
			[]string{"10.1.0.0", "10.1.0.1", "10.1.0.3", "10.9.0.0", "10.9.0.1", "10.9.0.3"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			setup, _ := planAndOpen(t, productionProperties, test.acls...)
			if got := expectedReads(setup, test.allow); !slices.Equal(got, test.want) {
				t.Errorf("%s is expected from %v, want %v", decisionText(test.allow), got, test.want)
			}
		})
	}
}

func allowOnHost(host string, op acl.Operation) acl.Binding {
	b := allowRead("User:ann", host, "a")
	b.Operation = op
	return b
}

func TestALargeBlockOfHostsIsTestedAtItsEndsInOneSubnet(t *testing.T) {
	var acls []acl.Binding
	for i, a := 0, netip.MustParseAddr("10.1.0.0"); i < 1<<12; i, a = i+1, a.Next() {
		acls = append(acls, allowOnHost(a.String(), []acl.Operation{acl.Read, acl.All}[i%2]))
	}
	setup := mustPlan(t, Source{Name: "x", Rules: acls})
	if got, want := expectedReads(setup, false), []string{"10.0.255.255", "10.1.16.0"}; !slices.Equal(got, want) || len(setup.Subnets) != 1 {
		t.Errorf("deny is expected from %v in %d subnets, want %v in 1", got, len(setup.Subnets), want)
	}
}

func TestTheAddressesBesideAllRangesShareOneSubnet(t *testing.T) {
	var acls []acl.Binding
	for i := range maxOwnSubnets {
		acls = append(acls, allowRead("User:ann", fmt.Sprintf("10.%d.0.0/24", i), "a"))
	}
	const elsewhereAndNearby = 2
	if setup, _ := planAndOpen(t, productionProperties, acls...); len(setup.Subnets) != maxOwnSubnets+elsewhereAndNearby {
		t.Errorf("subnets = %d, want %d", len(setup.Subnets), maxOwnSubnets+elsewhereAndNearby)
	}
}
