package dualstack

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const ipv4, ipv6 = "10.1.0.0/24", "fd00:1::/64"

func aclStep(permission, host, operation string) string {
	return fmt.Sprintf(`{acls: {add: [{principal: "User:*", permission: %s, host: %q, operation: %s, resource: "Topic:t"}]}},`,
		permission, host, operation)
}

func allow(host string) string { return aclStep("ALLOW", host, "WRITE") }

func deny(host string) string { return aclStep("DENY", host, "WRITE") }

func overrides(value string) string {
	return "{config: {b: {max.connections.per.ip: 5, max.connections.per.ip.overrides: '" + value + "'}}},"
}

func quota(ip string) string { return "{quota: {ip: '" + ip + "', connection_creation_rate: 5}}," }

// coverageOf connects two producers after some changes, and records that they did this.
func coverageOf(t *testing.T, changes string, use Use) *Coverage {
	t.Helper()
	return coverageOfFile(t, use, fmt.Sprintf(`name: s
nodes: {b: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}}
subnets: {dc: {cidr: [%s, %q]}}
topics: {t: {}}
clients: {a: {count: 2, app: librdkafka-producer, topic: t}}
steps: [%s {connect: a, until: {working: 2}}]
`, ipv4, ipv6, changes))
}

// coverageOfFile records what group a did in the last step.
func coverageOfFile(t *testing.T, use Use, text string) *Coverage {
	t.Helper()
	lab, err := topology.Parse("s.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.New("s.yaml", lab, plan.Flags{})
	if err != nil {
		t.Fatal(err)
	}
	c := NewCoverage(p)
	for i := range p.Steps {
		c.Begin(&p.Steps[i])
	}
	c.Add(p.Group("a"), use)
	return c
}

func TestOnlyARuleThatTreatsTheFamiliesDifferentlyIsAGap(t *testing.T) {
	t.Parallel()
	for changes, want := range map[string]string{
		allow(ipv4):                          "misses " + ipv6,
		allow(ipv6):                          "misses " + ipv4,
		allow("0.0.0.0/0"):                   "misses " + ipv6,
		allow("*") + deny(ipv4):              "restricts, and misses " + ipv6,
		allow("*") + deny(ipv6):              "restricts, and misses " + ipv4,
		overrides("10.1.0.1:0,fd00:1::2:0"):  "restricts, and misses " + ipv6,
		allow("*") + deny("10.1.0.2"):        "restricts, and misses " + ipv6,
		overrides("10.1.0.1:0"):              "restricts, and misses " + ipv6,
		overrides("fd00:1::2:9"):             "misses " + ipv4,
		quota("fd00:1:0::1"):                 "restricts, and misses " + ipv4,
		allow("*"):                           "",
		allow(ipv4) + allow(ipv6):            "",
		allow(ipv4) + deny(ipv4):             "",
		allow("*") + deny(ipv4) + deny(ipv6): "",
		overrides("10.1.0.1:5"):              "",
		overrides("10.1.0.99:0"):             "",
		overrides("10.1.0.1:0,fd00:1::1:0"):  "",
		quota("<default>"):                   "",

		allow("*") + aclStep("DENY", ipv4, "READ"): "",
	} {
		c := coverageOf(t, changes, Use{Dialled: cidr.Families{IPv4: true}})
		var gaps []string
		for _, trial := range c.trials["a"] {
			if trial.Restricts {
				gaps = append(gaps, "restricts")
			}
			gaps = append(gaps, "misses "+trial.Missing.String())
		}
		got := strings.Join(gaps, ", and ")
		if got != want || len(c.Unchecked()) != len(c.trials["a"]) {
			t.Errorf("%s: gap = %q with %d unchecked, want %q", changes, got, len(c.Unchecked()), want)
		}
	}
}

func TestAGapIsCheckedOnceApplicationsHaveMetBothSides(t *testing.T) {
	t.Parallel()
	onlyIPv4, both := cidr.Families{IPv4: true}, cidr.Families{IPv4: true, IPv6: true}
	for _, c := range []struct {
		changes   string
		use       Use
		isChecked bool
	}{
		{allow(ipv4), Use{Dialled: both, WasDenied: true, WasServed: true}, true},
		{allow(ipv4), Use{Connected: both, WasDenied: true, WasServed: true}, true},
		{allow(ipv4), Use{Dialled: onlyIPv4, WasDenied: true, WasServed: true}, false},
		{allow(ipv4), Use{Dialled: both, WasServed: true}, false},
		{allow(ipv4), Use{Dialled: both, WasDenied: true}, false},
		{overrides("10.1.0.1:0"), Use{Dialled: both, WasServed: true}, true},
		{overrides("10.1.0.1:0"), Use{Dialled: both}, false},
		{overrides("10.1.0.1:0"), Use{Dialled: onlyIPv4, Connected: both, WasServed: true}, false},
	} {
		if unchecked := coverageOf(t, c.changes, c.use).Unchecked(); (len(unchecked) == 0) != c.isChecked {
			t.Errorf("%s with %+v: unchecked = %q, want checked: %t", c.changes, c.use, unchecked, c.isChecked)
		}
	}
}

func TestAGapNeedsAClientInEachRangeAndAtEachBrokerThatDiffers(t *testing.T) {
	t.Parallel()
	const oneSubnet = "subnets: {dc: {cidr: [10.1.0.0/24, 'fd00:1::/64']}}\n"
	for head, enough := range map[string]int{
		oneSubnet + "nodes: {b: {kind: broker, config: {max.connections.per.ip.overrides: '10.1.0.1:0'}}, c: {kind: broker}}": 4,
		oneSubnet + "nodes: {b: {kind: broker, listeners: 'PLAINTEXT://b:9092'}, c: {kind: broker}}":                          4,
		`subnets: {dc: {count: 3, from: [10.1.0.0/16, "fd00:1::/48"], prefix: [24, 64]}}
nodes: {b: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}}
acls:
  - {principal: "User:*", host: 10.1.0.0/16, operation: DESCRIBE, resource: "Topic:t"}
  - {principal: "User:*", host: "fd00:1::/63", operation: DESCRIBE, resource: "Topic:t"}`: 6,
	} {
		for count, wantsChecked := range map[int]bool{enough - 1: false, enough: true} {
			c := coverageOfFile(t, Use{Dialled: cidr.Families{IPv4: true, IPv6: true}}, fmt.Sprintf(`name: s
%s
topics: {t: {}}
clients: {a: {count: %d, from: dc, behaviour: metadata, topic: t}}
steps: [{connect: a, until: {connected: 1}}]
`, head, count))
			if unchecked := c.Unchecked(); (len(unchecked) == 0) != wantsChecked {
				t.Errorf("%d clients with\n%s\nunchecked = %q, want checked: %t", count, head, unchecked, wantsChecked)
			}
		}
	}
}
