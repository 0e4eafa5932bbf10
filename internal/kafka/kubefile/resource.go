package kubefile

import (
	"iter"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Resource is a document of a file, or an item of a List. It may lack a kind, and need not be a mapping.
type Resource struct {
	Node

	APIVersion, Kind string

	HasItems       bool // it is a List, whose items follow it as resources of their own
	IsItem         bool // it is in a List
	WithoutAliases bool // it is known to share no node with another resource, and to have each of its own once

	// Err is set only by [ClusterParts]. It says why a document that seems to be of this Kind cannot be read. The
	// resource then has nothing but its place.
	Err error

	label string // with Err, the cluster that the text seems to name
}

// Name returns metadata.name.
func (r Resource) Name() string { return r.Get("metadata", "name").Text() }

// Namespace returns metadata.namespace.
func (r Resource) Namespace() string { return r.Get("metadata", "namespace").Text() }

// Read yields the resources of a file in their order. An error ends the sequence.
//
// The nodes of a List take many times the size of its text. If a file is one List with only the usual fields, Read
// therefore builds the nodes of one item at a time, and does not yield the List itself.
func Read(file string, text []byte) iter.Seq2[Resource, *Error] {
	return func(yield func(Resource, *Error) bool) {
		items := splitList(text)
		if items == nil {
			readWhole(file, text)(yield)
			return
		}
		w := &walker{yield: yield, withoutAliases: true}
		for i := range items {
			item := items[i].unpack()
			items[i] = nil // let the garbage collector free the packed item
			if !w.walk(Node{File: file}.at(item), 1) {
				return
			}
		}
	}
}

// readWhole is [Read] with all nodes of a document in memory at once.
func readWhole(file string, text []byte) iter.Seq2[Resource, *Error] {
	return func(yield func(Resource, *Error) bool) {
		w := &walker{yield: yield, withoutAliases: IsJSON(text)}
		for root, err := range Documents(file, text) {
			if err != nil {
				yield(Resource{}, err)
				return
			}
			if !w.walk(Node{File: file}.at(root), 0) {
				return
			}
		}
	}
}

// walker opens the Lists of a file.
type walker struct {
	yield          func(Resource, *Error) bool
	withoutAliases bool
	visits         int
}

// walk yields a resource and its items, and reports whether to go on. depth is the number of Lists around it.
func (w *walker) walk(n Node, depth int) bool {
	fields := n.mapping()
	w.visits += 1 + fields.Visits
	if w.visits > MaxVisits && !w.withoutAliases {
		w.yield(Resource{}, AliasError(n.File))
		return false
	}
	if !n.Exists() {
		return true
	}
	if depth > MaxDepth {
		w.yield(Resource{}, limitError(n.File, n.Line, "the file has more than %d Lists within each other", MaxDepth))
		return false
	}
	r := Resource{
		Node: n, APIVersion: n.at(fields.Values["apiVersion"]).Text(), Kind: n.at(fields.Values["kind"]).Text(),
		IsItem: depth > 0, WithoutAliases: w.withoutAliases,
	}
	items := fields.Values["items"]
	r.HasItems = items != nil && (r.Kind == "" || strings.HasSuffix(r.Kind, "List"))
	if !w.yield(r, nil) {
		return false
	}
	if !r.HasItems || items.Kind != yaml.SequenceNode {
		return true
	}
	for _, item := range items.Content {
		if !w.walk(n.at(item), depth+1) {
			return false
		}
	}
	return true
}
