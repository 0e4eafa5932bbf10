package localize

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/internal/endpoint"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	advertisedKey = "advertised.listeners"
	overridesKey  = "max.connections.per.ip.overrides"
)

// replaceHosts removes the hosts that the lab does not have.
func (n *node) replaceHosts() {
	if n.hasFileListeners() {
		n.bindListeners()
	}
	if n.written.IsFromFile(advertisedKey) {
		n.filter(advertisedKey, keyclass.Hosts, n.keepsAdvertised)
	}
	if n.IsFromFile(overridesKey) && !reference.MatchString(n.Config[overridesKey]) {
		n.filter(overridesKey, keyclass.Hosts, n.keepsOverride)
	}
	for _, key := range n.fileKeys(keyclass.Hosts) {
		if key != advertisedKey && slices.ContainsFunc(kafkaconfig.SplitList(n.Config[key]), n.lacksAddress) {
			n.drop(key)
		}
	}
}

func (n *node) hasFileListeners() bool {
	_, inFile := n.ConfigSource.FileValues["listeners"]
	return inFile
}

// bindListeners makes the listeners for another machine's host listen on all addresses.
func (n *node) bindListeners() {
	for i := range n.Listeners {
		l := &n.Listeners[i]
		if serverconfig.Wildcard(l.Host) || endpoint.FindNode(n.lab, l.Host) == n.Node {
			continue
		}
		l.Host = ""
		n.record("listeners", keyclass.Hosts)
		for _, c := range n.groups(*l) {
			c.Listener = *l
		}
	}
}

// keepsAdvertised reports whether an entry of advertised.listeners stays. One that Kafka refuses on any machine does,
// so that the lab's broker refuses it too.
func (n *node) keepsAdvertised(entry string) bool {
	endpoints, _ := serverconfig.ParseEndpoints([]string{entry})
	if len(endpoints) == 0 {
		return !serverconfig.HasPlaceholder(entry)
	}
	e := endpoints[0]
	hasName := func(l topology.Listener) bool { return l.Name == e.Name }
	if !slices.ContainsFunc(n.Listeners, hasName) {
		return n.hasFileListeners() || slices.ContainsFunc(endpoint.Listeners(n.Node), hasName)
	}
	target := endpoint.FindNode(n.writtenLab, e.Host)
	if target == nil {
		return e.Host == "0.0.0.0"
	}
	sharesFile := target != n.written && target.Config[advertisedKey] == n.written.Config[advertisedKey]
	return !sharesFile
}

// keepsOverride reports whether an entry of max.connections.per.ip.overrides needs no name server.
func (n *node) keepsOverride(entry string) bool {
	colon := strings.LastIndexByte(entry, ':')
	if colon < 0 {
		return true
	}
	host := strings.Trim(entry[:colon], "[] ")
	_, notAnAddress := netip.ParseAddr(host)
	return notAnAddress == nil || host == "localhost" || endpoint.FindNode(n.lab, host) != nil
}

// lacksAddress reports whether text is anything but a host:port of the lab.
func (n *node) lacksAddress(text string) bool {
	host, _, err := net.SplitHostPort(text)
	return err != nil || !serverconfig.Wildcard(host) && endpoint.FindNode(n.lab, host) == nil
}
