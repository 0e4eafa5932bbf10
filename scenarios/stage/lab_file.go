package stage

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// nodeDefinition returns the definition of a node that runs product with the configs and listeners of s.
func (s *settings) nodeDefinition(product Product) topology.FileNode {
	n := product.Node(s.config, s.listeners)
	if !product.IsKafka() {
		return n
	}
	return withFastJVMStart(n)
}

// withFastJVMStart sets JVM options that shorten Kafka's start, because a spec uses the JVM only for seconds. A
// variable that is already set in the environment is not overridden.
func withFastJVMStart(n topology.FileNode) topology.FileNode {
	n.Env = map[string]topology.Text{}
	for name, options := range map[string]topology.Text{
		"KAFKA_HEAP_OPTS":            "-Xms256m -Xmx1g",
		"KAFKA_JVM_PERFORMANCE_OPTS": "-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Djava.awt.headless=true",
	} {
		if os.Getenv(name) == "" {
			n.Env[name] = options
		}
	}
	return n
}

// labFile returns a lab file with the nodes, the admin subnet, the client subnets and the users.
func (s *settings) labFile(name string, nodes map[string]topology.FileNode) *topology.File {
	adminSubnet := topology.FileSubnet{CIDR: topology.Strings{adminSubnetPrefix}}
	if advertisesIPv6 := strings.Contains(string(s.config["advertised.listeners"]), "["); advertisesIPv6 {
		adminSubnet.CIDR = append(adminSubnet.CIDR, adminSubnetPrefix6)
	}
	f := &topology.File{
		Name:    name,
		Nodes:   nodes,
		Subnets: map[string]topology.FileSubnet{adminSubnetName: adminSubnet},
		Users:   map[string]topology.FileUser{},
	}
	for i, prefix := range s.prefixes {
		f.Subnets[clientSubnetName(i)] = topology.FileSubnet{CIDR: topology.Strings{prefix}, Link: s.links[prefix]}
	}
	for _, user := range append([]string{"admin", "alice", "bob"}, s.users...) {
		f.Users[user] = topology.FileUser{}
	}
	return f
}

// clientSubnetName returns the name in the lab of the client subnet with this index.
func clientSubnetName(i int) string { return fmt.Sprintf("clients-%d", i+1) }

// exposePorts gives the only broker of nodes the ports of [Expose].
func (s *settings) exposePorts(ctx context.Context, nodes map[string]topology.FileNode, brokers []string) {
	GinkgoHelper()
	for _, protocol := range s.exposed {
		if len(brokers) > 1 {
			Fail("stage.Expose needs a stage with one broker: a port on loopback does not reach the others")
		}
		port, err := templab.FreePort(ctx)
		Expect(err).NotTo(HaveOccurred())
		n := nodes[brokers[0]]
		n.Expose = append(n.Expose, topology.FileExpose{Port: topology.Port(port), Protocol: protocol})
		nodes[brokers[0]] = n
	}
}

// checkKeys fails the spec if a config key is a misspelling of a known one, and names other keys without effect in the
// report. A user's own build of Kafka may know any key, so there no key fails the spec.
func (s *settings) checkKeys() {
	GinkgoHelper()
	config := map[string]string{}
	for key, value := range s.config {
		config[key] = string(value)
	}
	// brokerlab's broker knows Kafka's keys, and also those of the KIPs.
	ineffective := broker.IneffectiveProperties(config, nil, func(string) string { return "stage.Broker" })
	for _, key := range slices.Sorted(maps.Keys(ineffective)) {
		p := ineffective[key]
		if !p.IsUnknown {
			continue // it may be ineffective only without the keys that the lab adds
		}
		if p.Suggestion != "" && Target().Home == "" {
			Fail(p.Warning)
		}
		GinkgoWriter.Println(p.Warning)
		report.Attach(report.Unchecked(p.Warning))
	}
}
