package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// dualStackCase is a group p in a subnet with both address families.
type dualStackCase struct {
	name, config, acls, group, step string

	exit    int
	cause   harness.Cause // for exit 1
	missing string        // the range that the cause, or for exit 2 what is not checked, must name
}

const (
	dualIPv4, dualIPv6 = "10.1.0.0/24", "fd00:1::/64"

	withAuthorizer = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	servesOnlyIPv4 = "listeners: 'SSL://192.0.2.10:9093', advertised.listeners: 'SSL://b:9093'"
	prefersIPv6    = ", properties: {java.net.preferIPv6Addresses: true}"

	allWork    = "until: {working: 100%}, timeout: 5m, assert: {denied: 0}"
	noneDenied = "until: {responses: '>= 60'}, timeout: 2m, assert: {denied: 0}"
)

func aliceACL(permission, host string) string {
	return fmt.Sprintf(`{principal: "User:alice", permission: %s, host: %q, operation: WRITE, resource: "Topic:t"},`, permission, host)
}

// applicationCases hold for models and for libraries. With 30 producers, librdkafka draws each family for some.
func applicationCases() []dualStackCase {
	const librdkafka, java = "count: 30, app: librdkafka-producer", "count: 2, every: 50ms, app: java-producer"
	onlyIPv4 := aliceACL("ALLOW", dualIPv4)
	both := onlyIPv4 + aliceACL("ALLOW", dualIPv6)
	deniesIPv4 := aliceACL("ALLOW", "*") + aliceACL("DENY", dualIPv4)
	denied := harness.Cause{Kind: "acl", By: "WRITE TOPIC:t"}
	return []dualStackCase{
		{"librdkafka with an ALLOW for IPv4", withAuthorizer, onlyIPv4, librdkafka, noneDenied, 1, denied, dualIPv6},
		{name: "librdkafka with an ALLOW for each", config: withAuthorizer, acls: both, group: librdkafka, step: allWork},
		{
			"librdkafka gets around a DENY", withAuthorizer, deniesIPv4, librdkafka,
			"until: {responses: '>= 60'}, timeout: 2m, assert: {denied: 100%}", 1,
			harness.Cause{Kind: "allow", By: denied.By},
			dualIPv6,
		},
		{name: "librdkafka falls back to IPv4", config: servesOnlyIPv4, group: "count: 2, app: librdkafka-producer", step: allWork},
		{name: "Java leaves IPv6 untried", config: withAuthorizer, acls: onlyIPv4, group: java, step: allWork, exit: 2, missing: dualIPv6},
		{name: "Java with an ALLOW for each", config: withAuthorizer, acls: both, group: java, step: allWork},
		{name: "Java from a range", config: withAuthorizer, acls: onlyIPv4, group: java + ", from: " + dualIPv4, step: allWork},
		{name: "Java at a broker without IPv6", config: withAuthorizer + ", " + servesOnlyIPv4, acls: onlyIPv4, group: java, step: allWork},
		{"Java that prefers IPv6", withAuthorizer, onlyIPv4, java + prefersIPv6, "until: {denied: '> 0'}, timeout: 2m, assert: {working: 2}", 1, denied, dualIPv6},
	}
}

func (c *dualStackCase) check(t *testing.T, flags ...string) {
	t.Helper()
	text := fmt.Sprintf(`name: dual
nodes: {b: {kind: broker, addresses: [192.0.2.10, "fd00:9::10"], config: {%s}}}
subnets: {dc: {cidr: [%s, %q]}}
topics: {t: {}}
clients: {p: {%s, topic: t, listener: SSL, user: alice}}
steps: [{connect: p, %s}]
`, c.config, dualIPv4, dualIPv6, c.group, c.step)
	if c.acls != "" {
		text += "acls: [" + c.acls + "]\n"
	}
	code, r := harness.RunScenarios(t, append(flags, harness.WriteFile(t, t.TempDir(), "s.yaml", text))...)
	s := r.Scenarios[0]
	if code != c.exit {
		t.Fatalf("run = exit %d, want %d:\n%s", code, c.exit, s.Message)
	}
	explanations := s.Unchecked
	if c.exit == 1 {
		harness.ExpectOnlyCause(t, code, r, c.cause)
		explanations = s.Steps[0].Causes
	}
	if c.exit != 0 && !slices.ContainsFunc(explanations, func(text string) bool { return strings.Contains(text, c.missing) }) {
		t.Errorf("the explanations %q do not name %s", explanations, c.missing)
	}
}

func TestAGroupOfADualStackSubnetIsJudgedInBothFamilies(t *testing.T) {
	t.Parallel()
	const producers, blocksFirst = "behaviour: produce, every: 50ms, count: ", "max.connections.per.ip.overrides: '10.1.0.1:0'"
	const allowsFirst = "max.connections.per.ip: 0, max.connections.per.ip.overrides: '10.1.0.1:5'"
	onlyIPv4 := aliceACL("ALLOW", dualIPv4)
	cases := append(applicationCases(), []dualStackCase{
		{"two clients", withAuthorizer, onlyIPv4, producers + "2", noneDenied, 1, harness.Cause{Kind: "acl", By: "WRITE TOPIC:t"}, dualIPv6},
		{name: "one client", config: withAuthorizer, acls: onlyIPv4, group: producers + "1", step: noneDenied, exit: 2, missing: dualIPv6},
		{name: "one client at a listener for IPv4", config: servesOnlyIPv4, group: producers + "1", step: noneDenied, exit: 2, missing: dualIPv6},
		{
			"records get around a DENY", withAuthorizer, aliceACL("ALLOW", "*") + aliceACL("DENY", dualIPv4), producers + "2",
			"until: {responses: '>= 60'}, timeout: 2m, assert: {records: 0}", 1,
			harness.Cause{Kind: "allow", By: "WRITE TOPIC:t"},
			dualIPv6,
		},
		{
			"clients cannot fall back", servesOnlyIPv4, "", producers + "2", "until: {refused: 1}, timeout: 2m, assert: {connected: 2}",
			1,
			harness.Cause{Kind: "address", By: "listeners"},
			"fd00:9::10",
		},
		{
			name: "Java is blocked only in IPv4", config: blocksFirst, group: "count: 1, app: java-producer",
			step: "until: {refused: '> 1'}, timeout: 2m, assert: {connections: '<= 1'}", exit: 2, missing: dualIPv6,
		},
		{
			"librdkafka gets around an override", blocksFirst, "", "count: 1, app: librdkafka-producer",
			"until: {responses: '> 0'}, timeout: 5m, assert: {records: 0}", 1,
			harness.Cause{Kind: "room", By: "max.connections.per.ip.overrides"},
			dualIPv6,
		},
		{
			"an override admits only IPv4", allowsFirst, "", producers + "2", "until: {refused: 1}, timeout: 2m, assert: {connected: 2}",
			1,
			harness.Cause{Kind: "limit", By: "max.connections.per.ip"},
			dualIPv6,
		},
		{
			name: "an application holds a per-IP limit twice", config: "max.connections.per.ip: 1",
			group: "count: 1, app: librdkafka-consumer, addresses: [10.1.0.5, 'fd00:1::5']",
			step:  "until: {working: 1, connections: 2}, timeout: 5m",
		},
	}...)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			c.check(t)
		})
	}
}

func TestRealLibrdkafkaBindsItsAddressOfEachFamily(t *testing.T) {
	t.Parallel()
	harness.NeedLibrdkafka(t)
	applicationCases()[0].check(t, "--real")
}

//nolint:paralleltest // a JVM that starts beside others can be starved of CPU time
func TestLongLibrariesAndKafkaAreJudgedInBothFamilies(t *testing.T) {
	kit.Long(t, "it starts Kafka and the libraries")
	harness.NeedRealLibraries(t)
	for _, flags := range []string{"--real", "--target kafka", "--real --target kafka"} {
		for _, c := range applicationCases() {
			t.Run(c.name+" "+flags, func(t *testing.T) { c.check(t, strings.Fields(flags)...) })
		}
	}
}

func TestAnACLThatAProgramCreatesForOneFamilyIsNotChecked(t *testing.T) {
	t.Parallel()
	for hosts, want := range map[string]int{"--allow-host " + dualIPv4: 2, "--allow-host " + dualIPv4 + " --allow-host " + dualIPv6: 0} {
		file := harness.WriteFile(t, t.TempDir(), "s.yaml", fmt.Sprintf(`name: dual
nodes: {b: {kind: broker, config: {%s, super.users: "User:ANONYMOUS"}}}
subnets: {dc: {cidr: [%s, %q]}}
topics: {t: {}}
clients: {p: {count: 1, app: java-producer, topic: t, listener: SSL, user: alice}}
steps:
  - exec: {in: dc, cmd: "%s acls --bootstrap-server b:9092 --add --allow-principal User:alice --operation Write --topic t %s"}
  - {connect: p, %s}
`, withAuthorizer, dualIPv4, dualIPv6, harness.BinaryPath(t), hosts, allWork))
		if code, r := harness.RunScenarios(t, file); code != want || len(r.Scenarios[0].Steps) != 2 {
			t.Errorf("run with %s = exit %d, want %d after both steps:\n%s", hosts, code, want, r.Scenarios[0].Message)
		}
	}
}

func TestAFamilyThatTheHostsOfAConfigFileRuleOutIsRefused(t *testing.T) {
	t.Parallel()
	const java, librdkafka = "app: java-producer, topic: t", "app: librdkafka-producer, topic: t"
	for _, c := range []struct {
		bound, advertised, group string
		want                     int
	}{
		{"10.0.0.5", "kafka.invalid", "from: '" + dualIPv6 + "'", 2},
		{"10.0.0.5", "kafka.invalid", librdkafka, 2},
		{"0.0.0.0", "10.0.0.5", java + prefersIPv6, 2},
		{"[2001:db8::5]", "kafka.invalid", java, 2},
		{"10.0.0.5", "10.0.0.5", java, 0},
		{"10.0.0.5", "[2001:db8::5]", "from: " + dualIPv4, 0},
		{"0.0.0.0", "kafka.invalid", librdkafka, 0},
	} {
		dir := t.TempDir()
		harness.WriteFile(t, dir, "server.properties",
			fmt.Sprintf("listeners=PLAINTEXT://%s:9092\nadvertised.listeners=PLAINTEXT://%s:9092\n", c.bound, c.advertised))
		file := harness.WriteFile(t, dir, "s.yaml", fmt.Sprintf(`name: dual
nodes: {b: {kind: broker, config-file: server.properties}}
subnets: {dc: {cidr: [%s, %q]}}
topics: {t: {}}
clients: {p: {count: 2, %s}}
steps: [{connect: p, until: {connected: 2}}]
`, dualIPv4, dualIPv6, c.group))
		if r := harness.Brokerlab(t, "lab", "validate", file); r.Code != c.want {
			t.Errorf("lab validate of %+v = exit %d:\n%s", c, r.Code, r.Stderr)
		}
	}
}
