package gates

import (
	"fmt"
	"slices"
	"strings"
)

// gateFile is a generated scenario file. Each element of a list is one YAML entry in flow style.
type gateFile struct {
	name    string
	config  []string // of broker1, which every file has
	cluster string   // of broker1, if it has an engine
	broker  string   // further keys of broker1
	// isCluster adds broker2 with the same config, and an engine for both.
	isCluster bool
	nodes     []string // beside broker1
	subnets   []string
	users     []string
	topics    []string
	acls      []string
	clients   []string
	steps     []string
}

// gateBalancerConfig is lb.cfg, which forwards the four default listeners to broker1, for both address families.
const gateBalancerConfig = `global
    maxconn 200
defaults
    mode tcp
    timeout connect 10s
    timeout client 15m
    timeout server 15m
listen kafka
    bind :::9092-9095 v4v6
    server first broker1
`

// gatePorts has the port of each default listener.
var gatePorts = map[string]int{"PLAINTEXT": 9092, "SSL": 9093, "SASL_PLAINTEXT": 9094, "SASL_SSL": 9095}

// addBalancers puts lb1 and lb2 in front of a listener of broker1, which then advertises one of them.
func (f *gateFile) addBalancers(listener, advertised string) {
	port := gatePorts[listener]
	f.config = append(f.config, fmt.Sprintf(`advertised.listeners: "%s://%s:%d"`, listener, advertised, port))
	for _, name := range []string{"lb1", "lb2"} {
		node := fmt.Sprintf("%s: {kind: exec, cmd: [haproxy, -db, -f, lb.cfg], ports: [%d]}", name, port)
		f.nodes = append(f.nodes, node)
	}
}

// addStep appends a step with these keys.
func (f *gateFile) addStep(keys ...string) {
	f.steps = append(f.steps, flowMap(keys...))
}

// text returns the file. Its name need not be unique, because run names each lab after its own process.
func (f *gateFile) text() string {
	var text strings.Builder
	section := func(key, indent string, entries []string) {
		if len(entries) > 0 {
			fmt.Fprintf(&text, "%s:\n%s%s\n", key, indent, strings.Join(entries, "\n"+indent))
		}
	}
	broker := flowMap("kind: broker", keyIfSet("cluster", f.cluster), f.broker, mapIfSet("config", f.config...))
	fmt.Fprintf(&text, "name: %s\n", f.name)
	if f.isCluster {
		fmt.Fprintf(&text, "brokers: 2\ndefaults: {broker: %s}\n", flowMap(mapIfSet("config", f.config...)))
	} else {
		section("nodes", "  ", append([]string{"broker1: " + broker}, f.nodes...))
	}
	section("subnets", "  ", f.subnets)
	section("users", "  ", f.users)
	section("topics", "  ", f.topics)
	section("acls", "  - ", f.acls)
	section("clients", "  ", f.clients)
	section("steps", "  - ", f.steps)
	return text.String()
}

// joinEntries joins the entries of a YAML mapping, without the empty ones.
func joinEntries(entries ...string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(entries), func(e string) bool { return e == "" }), ", ")
}

// flowMap returns a YAML mapping of the entries that are not empty.
func flowMap(entries ...string) string { return "{" + joinEntries(entries...) + "}" }

// keyIfSet returns the entry "key: value", or nothing if the value is empty.
func keyIfSet(key, value string) string {
	if value == "" {
		return ""
	}
	return key + ": " + value
}

// mapIfSet returns the entry "key: {entries}", or nothing if all entries are empty.
func mapIfSet(key string, entries ...string) string {
	if joinEntries(entries...) == "" {
		return ""
	}
	return key + ": " + flowMap(entries...)
}
