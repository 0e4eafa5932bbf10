package kubefile

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"
)

// Node is a value of a resource, with its place. A lookup never fails: a field that is missing or null gives a node
// that does not exist, and so does any lookup below that. See [Node.Checked] for mistakes.
//
// Aliases are followed, so a short file can have endless nodes. A caller that visits all of them must count.
type Node struct {
	File string
	Line int // 0 for a missing field

	value      *yaml.Node // never an alias; nil if the node does not exist
	linesAbove int        // those of the file before the text that was parsed
	err        *error
}

// at returns another node of the same file.
func (n Node) at(value *yaml.Node) Node {
	n.Line = 0
	n.value = nil
	if value == nil {
		return n
	}
	value = cmp.Or(value.Alias, value)
	n.Line = n.linesAbove + value.Line
	if !IsNull(value) {
		n.value = value
	}
	return n
}

// Checked returns a node whose lookups, and those of the nodes below it, store their first mistake in *err. That is a
// repeated key, or the lookup of a field in a scalar or a list. A nil pointer turns that off.
func (n Node) Checked(err *error) Node { //nolint:gocritic // ptrToRefParam: the lookups write to the caller's variable
	n.err = err
	return n
}

// Place returns "file:line".
func (n Node) Place() string { return fmt.Sprint(n.File, ":", n.Line) }

// Exists reports whether the node is neither missing nor null.
func (n Node) Exists() bool { return n.value != nil }

// IsScalar reports whether the node is text, a number or a boolean.
func (n Node) IsScalar() bool { return n.Exists() && n.value.Kind == yaml.ScalarNode }

// IsList reports whether the node is a list.
func (n Node) IsList() bool { return n.Exists() && n.value.Kind == yaml.SequenceNode }

// IsMapping reports whether the node is a mapping.
func (n Node) IsMapping() bool { return n.Exists() && n.value.Kind == yaml.MappingNode }

// Or returns the node if it exists, and otherwise the other one.
func (n Node) Or(other Node) Node {
	if n.Exists() {
		return n
	}
	return other
}

// Get returns the node at a path of keys.
func (n Node) Get(path ...string) Node {
	for _, key := range path {
		n = n.at(n.mapping().Values[key])
	}
	return n
}

// Members yields the keys and values of a mapping, sorted by key. It includes those that are null.
func (n Node) Members() iter.Seq2[string, Node] {
	return func(yield func(string, Node) bool) {
		values := n.mapping().Values
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if !yield(key, n.at(values[key])) {
				return
			}
		}
	}
}

var errNoMapping = errors.New("expected a mapping with each key once; if this is a template, " + AdviceRender)

func (n Node) mapping() Mapping {
	if !n.Exists() {
		return Mapping{}
	}
	return Members(n.value, func(flawed *yaml.Node, _ Flaw) {
		if n.err != nil && *n.err == nil {
			*n.err = &Error{File: n.File, Line: n.at(flawed).Line, Err: errNoMapping}
		}
	})
}

// Items returns the items of a list, or nil for any other node.
func (n Node) Items() []Node {
	if !n.IsList() {
		return nil
	}
	items := make([]Node, len(n.value.Content))
	for i, item := range n.value.Content {
		items[i] = n.at(item)
	}
	return items
}

// Text returns a scalar as it is written, without quotes, or "" for any other node. See also [Node.Value].
func (n Node) Text() string {
	if !n.IsScalar() {
		return ""
	}
	return n.value.Value
}

// YAML returns the parsed node, or the zero node if it does not exist.
func (n Node) YAML() *yaml.Node {
	if !n.Exists() {
		return new(yaml.Node)
	}
	return n.value
}
