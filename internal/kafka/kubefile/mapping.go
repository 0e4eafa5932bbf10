package kubefile

import (
	"cmp"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"
)

// IsNull reports whether a value is missing or null.
func IsNull(n *yaml.Node) bool { return n == nil || n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// Mapping holds the members of a YAML mapping, with its keys in the order of the file. No key or value is an alias.
type Mapping struct {
	Keys   []*yaml.Node
	Values map[string]*yaml.Node
	Visits int // the number of nodes that were read, which counts against [MaxVisits]
}

// Flaw is a kind of mistake in a mapping.
type Flaw int

// The flaws.
const (
	NoMapping Flaw = iota // the node, or one that it merges, is a scalar or a list
	KeyIsNoText
	RepeatedKey
)

// Members returns the members of a mapping, and follows aliases and merge keys (<<). Explicit keys win over merged
// keys, and earlier merges over later ones. A null has no members. It calls report with each node that has a flaw.
func Members(n *yaml.Node, report func(*yaml.Node, Flaw)) Mapping {
	c := collector{Mapping: Mapping{Keys: make([]*yaml.Node, 0, 8), Values: map[string]*yaml.Node{}}, report: report}
	if n != nil {
		c.collect(n, 0)
	}
	return c.Mapping
}

// collector builds a [Mapping].
type collector struct {
	Mapping

	report func(*yaml.Node, Flaw)
	merged map[*yaml.Node]bool // a second merge of a mapping adds nothing, and could take exponential time
}

// collect adds the members of n that the mapping does not have yet.
func (c *collector) collect(n *yaml.Node, depth int) {
	n = cmp.Or(n.Alias, n)
	c.Visits++
	if IsNull(n) || c.merged[n] {
		return
	}
	if n.Kind != yaml.MappingNode || depth > MaxDepth {
		c.report(n, NoMapping)
		return
	}
	for _, other := range c.addOwn(n) {
		c.collect(other, depth+1)
	}
	if depth > 0 {
		if c.merged == nil {
			c.merged = map[*yaml.Node]bool{}
		}
		c.merged[n] = true
	}
}

// addOwn adds the explicit members of a mapping, and returns the nodes that it merges.
func (c *collector) addOwn(n *yaml.Node) (merged []*yaml.Node) {
	c.Visits += len(n.Content)
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := cmp.Or(pair[0].Alias, pair[0])
		value := cmp.Or(pair[1].Alias, pair[1])
		switch {
		case key.Kind != yaml.ScalarNode:
			c.report(key, KeyIsNoText)
		case seen[key.Value]:
			c.report(key, RepeatedKey)
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = value.Content
		case key.Tag == "!!merge":
			merged = []*yaml.Node{value}
		case c.Values[key.Value] == nil:
			c.add(key, value)
		}
		seen[key.Value] = true
	}
	return merged
}

func (m *Mapping) add(key, value *yaml.Node) {
	m.Keys = append(m.Keys, key)
	m.Values[key.Value] = value
}

// Without returns a copy of the mapping without some keys.
func (m *Mapping) Without(names ...string) Mapping {
	isRemoved := func(key *yaml.Node) bool { return slices.Contains(names, key.Value) }
	kept := Mapping{Keys: slices.DeleteFunc(slices.Clone(m.Keys), isRemoved), Values: maps.Clone(m.Values)}
	maps.DeleteFunc(kept.Values, func(name string, _ *yaml.Node) bool { return slices.Contains(names, name) })
	return kept
}
