// Package mistakes finds what would keep Apache Kafka from working with a node's config-file. It checks the file as
// written, with the node's overrides, because the lab's own values would hide these mistakes.
//
// Images and scripts supply keys, so a missing key is rarely a mistake. A value with a placeholder is not judged, and
// neither is a key that the node empties under "config".
package mistakes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	advertisedKey  = "advertised.listeners"
	authorizerKey  = "authorizer.class.name"
	controllersKey = "controller.listener.names"
	listenersKey   = "listeners"
	protocolsKey   = "listener.security.protocol.map"
	rolesKey       = "process.roles"
	votersKey      = "controller.quorum.voters"
)

// Mistake is one finding.
type Mistake struct {
	Key   string `json:"key"`
	Place string `json:"place"` // "file:line", or the file if it does not set the key
	Text  string `json:"text"`  // with what Kafka would do
	// Override has the entries under "config" that clear the finding. It is empty if no lab could run with the value.
	Override map[string]string `json:"override,omitempty"`
	// Unchecked is set if the file is a scenario or the node has "accepted". For a plain lab, the finding is a warning.
	Unchecked bool `json:"unchecked"`
}

func (m Mistake) String() string {
	text := fmt.Sprintf("%s: %s: %s", m.Place, m.Key, m.Text)
	if len(m.Override) == 0 {
		return text
	}
	var entries []string
	for _, key := range slices.Sorted(maps.Keys(m.Override)) {
		entries = append(entries, labconfig.YAMLEntry(key, m.Override[key]))
	}
	return text + "; if the real broker works, give the node config: {" + strings.Join(entries, ", ") + "}"
}

// List holds the mistakes of a lab. One that several nodes have is listed once.
type List []Mistake

// Lines describes each mistake on one line.
func (all List) Lines() []string {
	var lines []string
	for _, m := range all {
		lines = append(lines, m.String())
	}
	return lines
}

// Unchecked returns the lines of the mistakes that a run leaves unchecked.
func (all List) Unchecked() []string {
	return slices.DeleteFunc(slices.Clone(all), func(m Mistake) bool { return !m.Unchecked }).Lines()
}

// Find checks the config-files of a lab, which may be localized.
func Find(lab *topology.Lab) List {
	var all List
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		if labconfig.FileOf(n) == nil {
			continue
		}
		c := newChecker(lab, n)
		c.checkDeployment()
		c.checkRoles()
		c.checkValues()
		c.checkBounds()
		c.checkReplicas()
		c.checkSuperUsers()
		for _, m := range c.found {
			isSame := func(other Mistake) bool { return other.Unchecked == m.Unchecked && other.String() == m.String() }
			if !slices.ContainsFunc(all, isSame) {
				all = append(all, m)
			}
		}
	}
	return all
}

// isJudged reports whether a verdict depends on a node's config-file. A plain lab only runs.
func isJudged(lab *topology.Lab, n *topology.Node) bool {
	return lab.Scenario != nil || n.ConfigSource != nil && n.ConfigSource.Accepted != nil
}

// Fatal describes the mistakes with which no run of a localized lab can pass, also those that the lab's own values hide.
func Fatal(lab *topology.Lab) []string {
	if !slices.ContainsFunc(lab.Nodes, func(n topology.Node) bool { return isJudged(lab, &n) }) {
		return nil
	}
	untested := labconfig.FindUntested(lab)
	return slices.Concat(Find(lab).Unchecked(), untested.HiddenMistakes())
}

// checker holds the configuration of one node as it is written.
type checker struct {
	lab  *topology.Lab
	node *topology.Node
	file *serverconfig.File

	settings  map[string]serverconfig.Setting // with the overrides, and without the keys that they empty
	values    map[string]string               // those that are known
	isUnknown map[string]bool                 // by key: it has a placeholder, or is emptied
	found     List
}

func newChecker(lab *topology.Lab, n *topology.Node) *checker {
	c := &checker{lab: lab, node: n, file: labconfig.FileOf(n), values: map[string]string{}, isUnknown: map[string]bool{}}
	c.settings = maps.Collect(maps.All(c.file.Settings))
	for key, value := range n.ConfigSource.Overrides {
		c.settings[key] = serverconfig.Setting{Value: value, Where: n.ConfigSource.Places[key]}
		if value == "" {
			delete(c.settings, key)
			c.isUnknown[key] = true
		}
	}
	for key, s := range c.settings {
		value := javaprops.Trim(s.Value)
		if key == listenersKey || key == advertisedKey {
			value = serverconfig.WithoutHostPlaceholders(value)
		}
		c.isUnknown[key] = serverconfig.HasPlaceholder(value)
		if !c.isUnknown[key] {
			c.values[key] = withoutRepeats(key, value)
		}
	}
	if c.usesZooKeeper() {
		delete(c.values, rolesKey) // there it may be empty
	}
	return c
}

// withoutRepeats removes the repeated entries of a list, as Kafka does when it starts.
func withoutRepeats(key, value string) string {
	if config, _ := kafkaconfig.Resolve(key); config.Type != kafkaconfig.List {
		return value
	}
	seen := map[string]bool{}
	return strings.Join(slices.DeleteFunc(kafkaconfig.SplitList(value), func(entry string) bool {
		isRepeated := seen[entry]
		seen[entry] = true
		return isRepeated
	}), ",")
}

func (c *checker) usesZooKeeper() bool {
	return c.settings["zookeeper.connect"].Value != "" && c.values[rolesKey] == ""
}

func (c *checker) isFromFile(key string) bool {
	_, isOverridden := c.node.ConfigSource.Overrides[key]
	return !isOverridden
}

func (c *checker) place(key string) string { return cmp.Or(c.settings[key].Where, c.file.Name) }

// list returns the entries of a key, in upper case. It returns nil if the key is not set or not known.
func (c *checker) list(key string) []string {
	return kafkaconfig.SplitList(strings.ToUpper(c.values[key]))
}

// add records a finding. One for each key is enough, and several checks may see the same fault.
func (c *checker) add(m Mistake) {
	m.Place = cmp.Or(m.Place, c.place(m.Key))
	m.Unchecked = isJudged(c.lab, c.node)
	if !slices.ContainsFunc(c.found, func(other Mistake) bool { return other.Key == m.Key }) {
		c.found = append(c.found, m)
	}
}

// refuse records a value with which Kafka does not start.
func (c *checker) refuse(key, why string, override map[string]string) {
	c.add(Mistake{Key: key, Text: "Kafka would not start: " + why, Override: override})
}

// emptied returns the override that empties a key.
func emptied(key string) map[string]string { return map[string]string{key: ""} }
