package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
)

// internalListener matches the usual names of controller listeners, and the names that Strimzi and labs reserve for
// internal traffic.
var internalListener = regexp.MustCompile(`^(CONTROLLER([_-].*)?|CONTROLPLANE-9090|REPLICATION-9091|LAB_(CONTROLLERS|BROKERS|RUNNER))$`)

// softwareWord matches a software name or version that Kafka and a scenario file accept.
const softwareWord = `[A-Za-z0-9]([A-Za-z0-9.-]{0,200}[A-Za-z0-9])?`

// validSoftware matches NAME/VERSION, one of the forms that a scenario file accepts for the "software" key.
var validSoftware = regexp.MustCompile(`^` + softwareWord + `/` + softwareWord + `$`)

// seenListener holds what the snapshot shows about a listener.
type seenListener struct {
	protocol   string // "" if unknown
	tls        bool   // the kernel saw TLS on one of its connections
	port       int
	mechanisms []string
}

// clientFilter distinguishes the connections of clients from all others.
type clientFilter struct {
	config          *serverconfig.Config
	listenerByPort  map[uint16]string
	controllers     []string           // the names of the controller listeners
	interBroker     string             // the name of the inter-broker listener; "" if unknown
	brokerByAddress map[netip.Addr]int // the broker's index for each broker address, except loopback addresses
}

// newClientFilter learns the listeners' ports and the brokers' addresses from the config and from the snapshot's
// connections.
func newClientFilter(s *snapshot.Snapshot, config *serverconfig.Config) *clientFilter {
	upperCaseList := func(key string) []string {
		return strings.FieldsFunc(strings.ToUpper(config.Properties[key]), func(r rune) bool {
			return r == ',' || r == ' '
		})
	}
	filter := &clientFilter{
		config:          config,
		listenerByPort:  map[uint16]string{},
		controllers:     upperCaseList("controller.listener.names"),
		brokerByAddress: map[netip.Addr]int{},
	}
	if config.ListenersSet {
		filter.interBroker = config.InterBroker
		// The error is ignored: an invalid endpoint is either in config.Listeners, which is read next, or was rejected
		// earlier.
		endpoints, _ := serverconfig.ParseEndpoints(upperCaseList("listeners"))
		for _, e := range endpoints {
			filter.listenerByPort[uint16(e.Port)] = e.Name
		}
		for _, l := range config.Listeners {
			filter.listenerByPort[uint16(l.Port)] = l.Name
		}
	}
	for i := range s.Connections {
		c := &s.Connections[i]
		if c.Listener != "" {
			filter.listenerByPort[c.Local.Port()] = c.Listener
		}
		if a := c.Local.Addr(); a.IsValid() && !a.IsLoopback() {
			filter.brokerByAddress[a] = c.Broker
		}
	}
	delete(filter.listenerByPort, 0) // port 0 identifies no listener
	return filter
}

// classify returns the listener name of a client's connection. For a connection that is not to be replayed, the name is
// "". The reason result then completes the phrase "connections …" for a note, and the example result may hold a detail
// such as an address.
func (filter *clientFilter) classify(c *snapshot.Connection) (name, reason, example string) {
	name = cmp.Or(c.Listener, filter.listenerByPort[c.Local.Port()])
	isClientListener := filter.config.ListenersSet &&
		slices.ContainsFunc(filter.config.Listeners, func(l serverconfig.Listener) bool { return l.Name == name })
	sourceBroker, isBroker := filter.brokerByAddress[c.Client.Addr()]
	// If the inter-broker listener is unknown, go by the software: a broker reports the Java client's name, or none.
	isInterBroker := name == filter.interBroker ||
		filter.interBroker == "" && (c.Software == "" || c.Software == "apache-kafka-java")
	switch {
	case c.Own():
		return "", "of brokerlab's own commands, such as the one that listed them", ""
	case c.Controller,
		!isClientListener && (slices.Contains(filter.controllers, name) || internalListener.MatchString(name)):
		return "", "to listeners for controllers and replication", name
	case isBroker && sourceBroker != c.Broker && isInterBroker:
		return "", "from other brokers", c.Client.Addr().String()
	case c.Principal == "" && !c.KernelOnly:
		return "", "that had not authenticated", ""
	case name == "" && filter.config.ListenersSet:
		return "", "to ports that are not listeners of the properties", strconv.Itoa(int(c.Local.Port()))
	}
	return cmp.Or(name, fmt.Sprintf("PORT_%d", c.Local.Port())), "", ""
}

// selectClients collects the snapshot's client connections, and adds notes about those that it leaves out.
func (r *replayPlanner) selectClients() error {
	filter := newClientFilter(r.Snapshot, r.config)
	examplesByReason := map[string][]string{}
	var invalidSoftware []string
	unconfirmed, interBroker := 0, 0
	for i := range r.Snapshot.Connections {
		c := &r.Snapshot.Connections[i]
		listener, reason, example := filter.classify(c)
		if listener == "" {
			examplesByReason[reason] = append(examplesByReason[reason], example)
			continue
		}
		if err := r.recordListener(listener, c); err != nil {
			return err
		}
		// Kafka also shows "unknown" for a client that reports no software name or version.
		software := cmp.Or(c.Software, "unknown") + "/" + cmp.Or(c.SoftwareVersion, "unknown")
		if !validSoftware.MatchString(software) {
			invalidSoftware = append(invalidSoftware, software)
			software = "unknown/unknown"
		}
		if c.Unconfirmed {
			unconfirmed++
		}
		if listener == filter.interBroker {
			interBroker++
		}
		r.clients = append(r.clients, replayClient{
			profile{c.Principal, listener, software, c.Broker, c.Client.Addr().Is6()}, c.Client.Addr(),
		})
	}
	for _, reason := range slices.Sorted(maps.Keys(examplesByReason)) {
		examples := examplesByReason[reason]
		note := fmt.Sprintf("connections %s (%d) are left out: %s", reason, len(examples), listExamples(examples))
		r.addNote("%s", strings.TrimSuffix(note, ": ")) // the examples may be empty
	}
	r.noteCount(len(invalidSoftware), "clients whose software Kafka would refuse (%d) report unknown/unknown: %s",
		listExamples(invalidSoftware))
	r.noteCount(unconfirmed,
		"connections behind a custom principal builder (%d) have their certificate subject or SASL name as the principal")
	r.noteCount(interBroker,
		"connections to the inter-broker listener (%d) are replayed as clients, though some may be brokers that the snapshot lacks")
	return nil
}

// noteCount adds a note about n things, unless n is 0. The format's first verb gets n, and the other verbs get args.
func (r *replayPlanner) noteCount(n int, format string, args ...any) {
	if n > 0 {
		r.addNote(format, append([]any{n}, args...)...)
	}
}

// recordListener records what a connection shows about its listener. It returns an error if the protocol conflicts with
// an earlier connection.
func (r *replayPlanner) recordListener(name string, c *snapshot.Connection) error {
	l := r.seenListeners[name]
	if l == nil {
		l = &seenListener{port: int(c.Local.Port())}
		r.seenListeners[name] = l
	}
	if l.protocol != "" && c.Protocol != "" && l.protocol != c.Protocol {
		return fmt.Errorf("listener %.100q is both %s and %s in the snapshot: give the connections of one cluster",
			name, l.protocol, c.Protocol)
	}
	l.protocol = cmp.Or(l.protocol, c.Protocol)
	l.tls = l.tls || c.TLS
	if c.Mechanism != "" && !slices.Contains(l.mechanisms, c.Mechanism) {
		l.mechanisms = append(l.mechanisms, c.Mechanism)
	}
	return nil
}
