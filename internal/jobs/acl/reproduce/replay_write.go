package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// groupKey identifies a client group: its clients have the same profile and subnet.
type groupKey struct {
	profile

	subnet int
}

// clientGroup is one entry under "clients" in the lab file.
type clientGroup struct {
	name, node, listener, user, software string
	count                                int
	addresses                            map[netip.Addr]int
}

// buildGroups puts the clients into groups by profile and subnet, in the order of the clients. Each group is named
// after its user, with a number.
func (r *replayPlanner) buildGroups(s *Setup, identities map[profile]identity) {
	users := map[principal.Credential]string{}
	for _, u := range s.Users {
		users[principal.Credential{User: u.SASLName()}] = u.Name
		if u.DN != "" {
			users[principal.Credential{Subject: u.DN}] = u.Name
		}
	}
	brokers := r.brokersByLoad()
	subnets := newSubnetIndex(s.Subnets)
	index := map[groupKey]int{}
	groupsPerName := map[string]int{}
	var withoutPreset []string
	for _, c := range r.clients {
		key := groupKey{c.profile, subnets.find(c.address)}
		if _, known := index[key]; !known {
			user := users[identities[c.profile].Credential]
			base := strings.NewReplacer(".", "-", "@", "-").Replace(cmp.Or(user, "anonymous"))
			// Leave room for the number: a group's name has at most 40 characters.
			base = cmp.Or(strings.Trim(base[:min(len(base), 34)], "_-"), "user")
			groupsPerName[base]++
			index[key] = len(s.Replay.groups)
			s.Replay.groups = append(s.Replay.groups, clientGroup{
				name:     fmt.Sprintf("%s-%d", base, groupsPerName[base]),
				node:     s.Replay.brokers[slices.Index(brokers, c.broker)].name,
				listener: c.listener, user: user, software: c.software, addresses: map[netip.Addr]int{},
			})
		}
		g := &s.Replay.groups[index[key]]
		g.count++
		g.addresses[c.address]++
		if _, known := reconnectPreset(c.software); !known {
			withoutPreset = append(withoutPreset, c.software)
		}
	}
	r.noteCount(len(withoutPreset),
		"clients whose software has no reconnect preset (%d) reconnect like Java clients: %s",
		listExamples(withoutPreset))
}

// reconnectPreset returns the name of the reconnect preset for a client's software, and whether it recognizes the
// software. Unrecognized software gets the "java" preset.
func reconnectPreset(software string) (preset string, known bool) {
	name, _, _ := strings.Cut(software, "/")
	switch {
	case strings.Contains(name, "rdkafka"), strings.HasPrefix(name, "confluent-kafka-"):
		return "librdkafka", true
	case name == "kgo":
		return "franz-go", true
	default:
		return "java", name == "apache-kafka-java"
	}
}

// writeCluster writes the nodes of a scenario with several brokers.
func (s *Setup) writeCluster(line printer) {
	line("\ndefaults:\n  broker:")
	s.writeBroker(line)
	line("\nnodes:")
	for _, b := range s.Replay.brokers {
		line("  %s: {kind: broker, cluster: main, addresses: [%s]} # %s",
			b.name, quoteAll(b.addresses), textfmt.YAMLQuote(b.origin.String()))
	}
	line("  engine: {kind: engine, cluster: main, addresses: [%s]}", quoteAll(s.Replay.engine))
}

// write writes the sections "clients" and "steps".
func (r *Replay) write(line printer) {
	line("\n# One client for each connection. ADDRESS*N is N clients from one address.\nclients:")
	names := make([]string, len(r.groups))
	for i := range r.groups {
		names[i] = textfmt.YAMLQuote(r.groups[i].name)
		line("  %s: {%s}", names[i], r.groups[i].fields(float64(r.Clients)/initialConnectRate))
	}
	timeoutMinutes := 3 + r.Clients/2000 // one more minute for every 2,000 clients
	busiest := r.brokers[0]
	line(`
steps:
  - name: all clients connect
    connect: [%s]
    until: {connected: %[2]d}
    timeout: %[3]dm
    assert: {failed: 0}

  - name: the clients return after a restart of %[4]s
    restart: %[4]s
    until: {connected: %[2]d}
    timeout: %[3]dm
    assert:
      dropped: ">= %[5]d" # the clients of %[4]s
      failed: 0
      admission.p99: "< %[3]dm" # includes the broker's downtime; replace it with your own target

  - name: the clients stay connected
    for: 2s
    assert: {connected: %[2]d, dropped: 0}`, strings.Join(names, ", "), r.Clients, timeoutMinutes, busiest.name,
		busiest.clients)
}

// initialConnectRate is the number of clients that connect per second in the first step, so that only the restart
// causes a connection storm.
const initialConnectRate = 500

// fields returns the group's YAML fields. If the given number of seconds is above 1, a group of several clients gets a
// "rate" field that spreads their first attempts over that time.
func (g *clientGroup) fields(connectSeconds float64) string {
	var addresses []string
	for _, a := range slices.SortedFunc(maps.Keys(g.addresses), netip.Addr.Compare) {
		text := a.String()
		if n := g.addresses[a]; n > 1 {
			text += fmt.Sprintf("*%d", n)
		}
		if a.Is6() {
			text = textfmt.YAMLQuote(text)
		}
		addresses = append(addresses, text)
	}
	optional := ""
	if g.user != "" {
		optional = ", user: " + textfmt.YAMLQuote(g.user)
	}
	if connectSeconds > 1 && g.count > 1 {
		const minRate = 0.001 // clients per second
		optional += fmt.Sprintf(", rate: %.3g", max(float64(g.count)/connectSeconds, minRate))
	}
	preset, _ := reconnectPreset(g.software)
	return fmt.Sprintf("count: %d, to: %s, listener: %s%s, software: %s, reconnect: %s, addresses: [%s]",
		g.count, g.node, textfmt.YAMLQuote(g.listener), optional, textfmt.YAMLQuote(g.software), preset, strings.Join(addresses, ", "))
}
