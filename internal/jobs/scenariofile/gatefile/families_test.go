package gatefile_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/gatefile"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// withClientsOn returns the healthy file with another host for the listener CLIENTS.
func withClientsOn(host string) string {
	return strings.Replace(healthy, "CLIENTS://:", "CLIENTS://"+host+":", 1)
}

// groupRanges returns the sorted ranges of each listener's groups, separated by spaces.
func (g *gate) groupRanges() map[string]string {
	g.t.Helper()
	lab, err := topology.Load(g.path())
	if err != nil {
		g.t.Fatalf("Load = %v for:\n%s", err, g.Text)
	}
	ranges := map[string]string{}
	for i := range lab.Scenario.Clients {
		c := &lab.Scenario.Clients[i]
		all := append(strings.Fields(ranges[c.Listener.Name]), c.From.String())
		ranges[c.Listener.Name] = strings.Join(slices.Compact(slices.Sorted(slices.Values(all))), " ")
	}
	return ranges
}

func TestAGateHasIPv6ClientsForAListenerThatNamesIPv6(t *testing.T) {
	t.Parallel()
	const v4, v6, both = "10.1.0.0/16", "fd00:1::/64", "10.1.0.0/16 fd00:1::/64"
	advertised := strings.Replace(healthy, "CLIENTS://kafka1.invalid", "CLIENTS://[2001:db8::5]", 1)
	ipv4Only := "services:\n" + service("kafka1", advertised) + "      KAFKA_OPTS: " + serverconfig.IPv4OnlyOption + "\n"
	for name, c := range map[string]struct{ config, want string }{
		"no host":                    {healthy, v4},
		"the IPv4 wildcard":          {withClientsOn("0.0.0.0"), v4},
		"the IPv6 wildcard":          {withClientsOn("[::]"), both},
		"an IPv6 address":            {withClientsOn("[2001:db8::5]"), v6},
		"an advertised IPv6 address": {advertised, v6},
		"an advertised IPv4 address": {strings.Replace(withClientsOn("[::]"), "CLIENTS://kafka1.invalid", "CLIENTS://192.0.2.5", 1), v4},
		"a JVM without IPv6":         {ipv4Only, v4},
	} {
		g := newGate(t, c.config)
		g.expectNothingUnchecked()
		if got, want := g.groupRanges(), map[string]string{"INTERNAL": v4, "CLIENTS": c.want}; !maps.Equal(got, want) {
			t.Errorf("%s: ranges = %v, want %v", name, got, want)
		}
		if isDualStack := strings.Contains(string(g.Text), `cidr: [`); isDualStack != (c.want != v4) {
			t.Errorf("%s: dual-stack = %t in:\n%s", name, isDualStack, g.Text)
		}
	}
}

func TestAGateHasIPv6ClientsForAStrimziListenerThatAsksForIPv6(t *testing.T) {
	t.Parallel()
	for configuration, wantsIPv6 := range map[string]bool{
		"ipFamilies: [IPv4]": false, "ipFamilies: [IPv4, IPv6]": true,
		"ipFamilyPolicy: SingleStack": false, "ipFamilyPolicy: RequireDualStack": true,
	} {
		g := newGate(t, `apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata: {name: main}
spec:
  kafka:
    listeners:
      - {name: plain, port: 9092, type: internal, tls: false}
      - {name: external, port: 9094, type: loadbalancer, tls: true, configuration: {`+configuration+`}}
`)
		ranges := g.groupRanges()
		if strings.Contains(ranges["EXTERNAL-9094"], ":") != wantsIPv6 || ranges["PLAIN-9092"] != "10.1.0.0/16" {
			t.Errorf("%s: ranges = %v, want IPv6 = %t for the external listener", configuration, ranges, wantsIPv6)
		}
	}
}

func TestNoGateIsWrittenForAnIPv6ListenerOfAJVMWithoutIPv6(t *testing.T) {
	t.Parallel()
	g := &gate{t: t, dir: t.TempDir()}
	config := "services:\n" + service("kafka", withClientsOn("[::]")) + "      KAFKA_OPTS: " + serverconfig.IPv4OnlyOption + "\n"
	_, err := gatefile.New(gatefile.Source{Properties: g.write("config", config), Name: "gate", Path: g.path()})
	if err == nil || !strings.Contains(err.Error(), serverconfig.IPv4OnlyOption) {
		t.Errorf("New = %v, want an error that names the option", err)
	}
}

// The override treats the families of the first addresses differently, so a group with both would be in doubt.
func dualStackConfig() string {
	return edited(withClientsOn("[::]"), authorizer, "super.users=User:ANONYMOUS", "max.connections.per.ip.overrides=10.1.0.1:50")
}

func TestADualStackGatePassesUntilItsIPv6ClientsAreDenied(t *testing.T) {
	t.Parallel()
	g := newGate(t, dualStackConfig())
	g.run(0)
	g.replace("acls:\n", "acls:\n"+`  - {principal: "User:*", host: "::/0", operation: ALL, permission: DENY, resource: "Topic:*"}`+"\n")
	g.replace("until: {working: 100%}\n", "until: {working: 100%}\n    timeout: 3s\n")
	g.run(1)
}

func TestLongADualStackGatePassesOnKafka(t *testing.T) {
	needKafka(t)
	newGate(t, dualStackConfig()).run(0, "--target=kafka")
}

func TestTheGroupsOfAnIdleListenerTakeTheRangesOfADualStackGate(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{"": "10.7.0.0/24", "[::]": "10.7.0.0/24 fd00:7::/64", "[2001:db8::5]": "fd00:7::/64"} {
		g := newGate(t, "listeners=PLAINTEXT://:9092\n")
		g.replace("cidr: 10.1.0.0/16", `cidr: ["fd00:7::/64", 10.7.0.0/24]`)
		g.write("config", "listeners=PLAINTEXT://:9092,SSL://"+host+":9093\n")
		g.accept(g.plan().Untested.Differences.Edits())
		g.addToSections(g.plan().IdleListeners[0].Groups)
		g.expectNothingUnchecked()
		if got := g.groupRanges()["SSL"]; got != want {
			t.Errorf("ranges for the host %q = %s, want %s", host, got, want)
		}
	}
}

func TestAnIdleIPv6ListenerNamesTheRangeThatItsGateLacks(t *testing.T) {
	t.Parallel()
	g := newGate(t, "listeners=PLAINTEXT://:9092\n")
	g.write("config", "listeners=PLAINTEXT://:9092,SSL://[::]:9093\n")
	g.accept(g.plan().Untested.Differences.Edits())
	groups := g.plan().IdleListeners[0].Groups
	comment, _, _ := strings.Cut(groups, "\n")
	_, cidr, _ := strings.Cut(comment, "cidr: ")
	g.replace("cidr: 10.1.0.0/16", "cidr: "+cidr)
	g.addToSections(groups)
	g.run(0)
}
