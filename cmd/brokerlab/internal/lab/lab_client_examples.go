//go:build linux

package lab

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/toolcommand"
	"github.com/brokerlab/brokerlab/netlab"
)

// exampleTopic is the topic in the printed client commands. Brokers create it on first use.
const exampleTopic = "test"

// commandWidth is the width at which client commands are wrapped. It leaves room for the indent and the trailing
// backslash.
const commandWidth = textfmt.HelpWidth - len("    ") - len(" \\")

// clientExample holds the data for the client commands that lab inspect prints for one listener name.
type clientExample struct {
	listener string
	// the first node that has this listener; the servers field lists only nodes of the same cluster and kind
	firstNode *netlab.NodeStatus
	// the "lab exec" command line that precedes the client; "" if the client runs on the host
	prefix       string
	servers      []string
	otherServers []string // the listener's addresses on nodes of another cluster or kind
	files        []string // the client properties files, one per user
	pkcs12       bool     // there are also properties files with PKCS12 stores
}

// clientExamples returns one example for each listener name in the lab.
func clientExamples(st *netlab.Status) []clientExample {
	var examples []clientExample
	for i := range st.Nodes {
		n := &st.Nodes[i]
		for _, l := range n.Listeners {
			isForListener := func(example clientExample) bool { return example.listener == l.Name }
			if existing := slices.IndexFunc(examples, isForListener); existing >= 0 {
				first := examples[existing].firstNode
				if n.Kind == first.Kind && n.Cluster == first.Cluster {
					// drop repeats, because brokers behind a load balancer advertise the same address
					examples[existing].servers = slices.Compact(append(examples[existing].servers, l.Advertised))
				} else {
					examples[existing].otherServers = append(examples[existing].otherServers, l.Advertised)
				}
				continue
			}
			example := clientExample{listener: l.Name, firstNode: n, servers: []string{l.Advertised}, files: l.Properties, pkcs12: len(l.PKCS12) > 0}
			if !isExposed(l) {
				example.prefix = "brokerlab lab exec " + st.Name + " " + clientLocation(st, n) + " -- "
			}
			examples = append(examples, example)
		}
	}
	return examples
}

// isExposed reports whether a listener advertises a forwarded port on the host's loopback address.
func isExposed(l netlab.ListenerStatus) bool { return strings.HasPrefix(l.Advertised, "127.0.0.1:") }

// clientLocation returns where to run a client of n: in the first subnet that shares an address family with n, or else
// on n itself.
func clientLocation(st *netlab.Status, n *netlab.NodeStatus) string {
	for i := range st.Subnets {
		for _, p := range st.Subnets[i].Prefixes {
			if slices.ContainsFunc(n.Addresses, func(a netip.Addr) bool { return a.Is6() == p.Addr().Is6() }) {
				return st.Subnets[i].Name
			}
		}
	}
	return n.Name
}

// commands returns shell commands that produce and consume. They use sudo where needed, because only root can enter a
// lab or read its credentials.
func (e clientExample) commands() []string {
	properties := e.files[0]
	prefix := cli.Sudo() + e.prefix
	kcat := prefix + kcatWith(properties)
	producer := toolcommand.Command{
		Tool: toolcommand.ConsoleProducer, Servers: strings.Join(e.servers, ","), Config: properties,
		Arguments: []string{"--topic " + exampleTopic}, Before42: e.isBefore42(),
	}
	return []string{
		"echo hello | " + kcat + " -P -t " + exampleTopic,
		kcat + " -C -t " + exampleTopic + " -o beginning -e",
		"echo hello | " + prefix + producer.Line(),
	}
}

// isBefore42 reports whether the listener belongs to a release of Apache Kafka before 4.2, whose tools the user may have.
func (e clientExample) isBefore42() bool {
	return e.firstNode.Version != "" && kafkahome.Before(e.firstNode.Version, 4, 2)
}

// kcatWith returns the start of a kcat command for the user and listener of a client properties file.
func kcatWith(properties string) string {
	return "kcat -F " + strings.TrimSuffix(properties, ".properties") + ".kcat"
}

// listingCommand returns the kcat command that lists a listener's metadata.
func listingCommand(l netlab.ListenerStatus) string {
	if l.Protocol == "PLAINTEXT" || len(l.Properties) == 0 {
		return "kcat -L -b " + l.Advertised
	}
	return kcatWith(l.Properties[0]) + " -L"
}

// lastExample returns the last example that runs on the host, or the last that runs inside the lab. The result is empty
// if there is none.
func lastExample(examples []clientExample, onHost bool) []clientExample {
	for i, example := range slices.Backward(examples) {
		if runsOnHost := example.prefix == ""; runsOnHost == onHost {
			return examples[i : i+1]
		}
	}
	return nil
}

// printClientExamples prints commands that produce and consume. If wide is set, every listener gets such commands.
// Otherwise only two listeners do: the last listener inside the lab, and the last listener that is exposed on the host.
func printClientExamples(b *strings.Builder, st *netlab.Status, wide bool) {
	examples := clientExamples(st)
	const inLab, onHost = false, true
	shown := examples
	if !wide {
		shown = slices.Concat(lastExample(examples, inLab), lastExample(examples, onHost))
	}
	if len(shown) == 0 {
		return
	}
	b.WriteString("\nTo paste:\n")
	for _, example := range shown {
		dir, file := filepath.Split(example.files[0])
		fmt.Fprintf(b, "  # %s, as %s\n", example.listener, strings.TrimSuffix(file, ".properties"))
		if example.pkcs12 {
			fmt.Fprintf(b, "  # PKCS12: %spkcs12/%s\n", dir, file)
		}
		if len(example.otherServers) > 0 {
			text := "to another cluster: -b " + strings.Join(example.otherServers, ", or -b ")
			b.WriteString("  # " + strings.ReplaceAll(textfmt.Fold(text, commandWidth), "\n", "\n  # ") + "\n")
		}
		for _, c := range example.commands() {
			b.WriteString("  " + strings.ReplaceAll(textfmt.Fold(c, commandWidth), "\n", " \\\n    ") + "\n")
		}
	}
	if slices.ContainsFunc(shown, func(e clientExample) bool { return !e.isBefore42() }) {
		b.WriteString("  # before Kafka 4.2, the console producer takes --producer.config for --command-config\n")
	}
	if len(shown) < len(examples) {
		b.WriteString("  # --wide prints them for the other listeners\n")
	}
}
