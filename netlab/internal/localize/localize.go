// Package localize adapts the values of config-files to a lab. Package keyclass says whose each key is. A value of
// another machine stays only if it works here and cannot be written to, such as a host that the lab has. Most
// replacements only remove the key, so that netlab's default applies.
//
// The package reads files that a config names, but writes none and looks up no host.
package localize

import (
	"cmp"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Lab returns an adapted copy of a lab. findKafka locates the release of a Kafka node.
func Lab(written *topology.Lab, findKafka func(*topology.Node) (kafkahome.Home, error)) *topology.Lab {
	lab := new(*written)
	lab.Nodes = slices.Clone(lab.Nodes)
	lab.Users = slices.Clone(lab.Users)
	if lab.Scenario != nil {
		lab.Scenario = new(*lab.Scenario)
		lab.Scenario.Clients = slices.Clone(lab.Scenario.Clients)
	}
	var withFiles []*node
	for i := range lab.Nodes {
		source := lab.Nodes[i].ConfigSource
		if source == nil || source.Local != nil {
			continue
		}
		n := newNode(lab, written, i)
		n.findKafka = findKafka
		n.replaceQuorum()
		if source.FileValues != nil {
			withFiles = append(withFiles, n)
		}
	}
	for _, n := range withFiles {
		n.replaceDirectories()
		n.replaceUnusable()
		n.replaceClusterSettings()
		n.replaceHosts()
		n.replaceProviders()
		n.replacePlugins()
		n.replaceMechanisms()
		n.replaceStores()
		n.dropUnresolved()
		n.takePasswords()
		n.applyLimits()
	}
	// The users' passwords are final only after all files have been read.
	for _, n := range withFiles {
		n.addLogins()
		n.configureInterBroker()
		n.saveLocalConfig()
	}
	return lab
}

// node is a node of the copy while it is being adapted.
type node struct {
	*topology.Node

	lab        *topology.Lab
	writtenLab *topology.Lab
	written    *topology.Node // as it was before any change
	findKafka  func(*topology.Node) (kafkahome.Home, error)

	replaced       map[string]topology.Replacement
	stores         map[string][]string
	mistakes       []string
	takesPasswords bool
}

func newNode(lab, written *topology.Lab, index int) *node {
	n := &node{
		Node: &lab.Nodes[index], lab: lab, writtenLab: written, written: &written.Nodes[index],
		replaced: map[string]topology.Replacement{}, stores: map[string][]string{},
	}
	n.Config = maps.Clone(n.Config)
	n.Listeners = slices.Clone(n.Listeners)
	n.Ports = slices.Clone(n.Ports)
	n.ConfigSource = new(*n.ConfigSource)
	n.ConfigSource.Places = maps.Clone(n.ConfigSource.Places)
	return n
}

func (n *node) saveLocalConfig() {
	local := &topology.LocalConfig{Stores: n.stores, Mistakes: n.mistakes, TakesPasswords: n.takesPasswords}
	for _, key := range slices.Sorted(maps.Keys(n.replaced)) {
		local.Replaced = append(local.Replaced, n.replaced[key])
	}
	n.ConfigSource.Local = local
}

func (n *node) isKafka() bool { return n.Kind == topology.Kafka }

// isOverridden reports whether the lab file or the command line sets a key. Such a value must stay.
func (n *node) isOverridden(key string) bool {
	_, isSet := n.written.Config[key]
	return isSet && !n.written.IsFromFile(key)
}

// isOverriddenAsEmpty reports whether the lab file gives a key an empty value, beside a config-file.
func (n *node) isOverriddenAsEmpty(key string) bool {
	return n.ConfigSource.FileValues != nil && n.isOverridden(key) && n.written.Config[key] == ""
}

// fileKeys returns the sorted keys with one of the subjects that still have the config-file's value.
func (n *node) fileKeys(subjects ...keyclass.Subject) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.Config)), func(key string) bool {
		return !n.IsFromFile(key) || !slices.Contains(subjects, keyclass.Of(key))
	})
}

// listenerKey returns the key that sets a property for a listener.
func (n *node) listenerKey(l topology.Listener, name string) string {
	return serverconfig.ListenerKey(n.Config, l.Name, name)
}

// drop removes keys of the config-file.
func (n *node) drop(keys ...string) {
	for _, key := range keys {
		n.replace(key, "", keyclass.Of(key))
	}
}

// replace gives a key another value, because of a subject. An empty value removes the key.
func (n *node) replace(key, value string, subject keyclass.Subject) {
	if n.written.IsFromFile(key) && value != n.Config[key] {
		n.recordReplaced(key, subject)
	}
	n.Config[key] = value
	if value == "" {
		delete(n.Config, key)
	}
}

// recordReplaced lists a key as replaced. One that has Kafka's default gets the place of the listeners.
func (n *node) recordReplaced(key string, subject keyclass.Subject) {
	if _, isListed := n.replaced[key]; !isListed {
		places := n.ConfigSource.Places
		n.replaced[key] = topology.Replacement{
			Key: key, Place: cmp.Or(places[key], places["listeners"]), Class: string(subject.Class()), Subject: string(subject),
		}
	}
}

// leaveUnchecked lists a key as replaced in a way that clients could notice.
func (n *node) leaveUnchecked(key string, subject keyclass.Subject, why string) {
	n.recordReplaced(key, subject)
	r := n.replaced[key]
	r.Unchecked = why
	n.replaced[key] = r
}

// reportMistake is [node.leaveUnchecked] for a fault of the file, which the lab's values hide.
func (n *node) reportMistake(key string, subject keyclass.Subject, why string) {
	n.leaveUnchecked(key, subject, why)
	n.mistakes = append(n.mistakes, key)
}

func (n *node) warn(key, text string) {
	source := n.ConfigSource
	source.Warnings = append(slices.Clone(source.Warnings), source.Places[key]+": "+key+": "+text)
}

// groups returns the client groups that use a listener of this node.
func (n *node) groups(l topology.Listener) []*topology.Clients {
	if n.lab.Scenario == nil {
		return nil
	}
	var groups []*topology.Clients
	for i := range n.lab.Scenario.Clients {
		if c := &n.lab.Scenario.Clients[i]; c.Broker == n.Name && c.Listener.Name == l.Name {
			groups = append(groups, c)
		}
	}
	return groups
}

// isSetByStep reports whether a step changes a config of this node.
func (n *node) isSetByStep(key string) bool {
	setsKey := func(c topology.ConfigChange) bool { return c.Node == n.Name && c.Key == key }
	return n.lab.Scenario != nil && slices.ContainsFunc(n.lab.Scenario.Steps, func(s topology.Step) bool {
		return slices.ContainsFunc(s.Configs, setsKey)
	})
}
