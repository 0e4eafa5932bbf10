package aclfile

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/yamltext"
)

// Limits on the memory and time that reading a YAML file may take.
const (
	maxYAMLItems  = 4_000_000  // the number of lines and list items in a file, estimated before parsing
	maxYAMLVisits = 20_000_000 // the number of visits to nodes; aliases can make it far larger than the file
	maxYAMLDepth  = 16         // the nesting depth of lists and merge keys; a cyclic alias would make it infinite
)

// yamlReader reads the nodes of a YAML file. It follows aliases and merge keys.
type yamlReader struct {
	*loader

	visits         int
	splitLongLists bool // makes forEachDocument parse a long list as several shorter lists, to save memory
}

// forEachDocument calls f with the root of each document that is not empty. The text may be JSON. If splitLongLists is
// set, f may be called with several pieces of one long list. Syntax errors and exceeded limits are recorded in the
// loader.
func (y *yamlReader) forEachDocument(text []byte, visit func(root *yaml.Node)) {
	if jsonStart.Match(bytes.TrimSpace(text)) && !bytes.Contains(text, []byte("\n---")) {
		y.forEachJSONDocument(text, visit)
		return
	}
	if exceedsYAMLLimits(text) {
		y.fatal = fmt.Errorf("%s: the file exceeds the limit for YAML of %d MiB or %d lines and list items: %s",
			y.name, MaxYAMLBytes>>20, maxYAMLItems, adviceSplitFile)
		return
	}
	var head []byte
	pieces := [][]byte{text}
	if y.splitLongLists {
		head, pieces = splitList(text)
	}
	linesAbove := 0
	for _, piece := range pieces { // pad each piece with empty lines to keep its line numbers
		y.decode(slices.Concat(head, bytes.Repeat([]byte("\n"), linesAbove), piece), visit)
		linesAbove += bytes.Count(piece, []byte("\n"))
	}
}

// exceedsYAMLLimits reports whether text exceeds [MaxYAMLBytes] or [maxYAMLItems]. It estimates the number of items
// without parsing, by counting the characters that can start an item.
func exceedsYAMLLimits(text []byte) bool {
	items := 0
	for _, start := range []string{"\n", ",", "[", "{", "- ", "? "} {
		items += bytes.Count(text, []byte(start))
	}
	return len(text) > MaxYAMLBytes || items > maxYAMLItems
}

// listHead matches the start of a YAML file that begins with a block list, at the top level or under its first key. Its
// groups are the text before the first item, and that item's indentation and dash.
var listHead = regexp.MustCompile(`\A((?: *(?:#.*|---)?\n)*(?:\w+: *\n(?: *(?:#.*)?\n)*)?)( *-)\s`)

// splitList cuts a YAML file that is one list, at the top level or under one key, into pieces of whole items of about 1
// MiB. The returned head is the text before the first item. Parsing the pieces one by one saves memory, because a node
// tree takes 30 times the size of its text. Any other file, or a file that may have anchors, is returned as one piece.
func splitList(text []byte) (head []byte, pieces [][]byte) {
	const pieceBytes = 1 << 20
	const maxHeadBytes = 1 << 16
	m := listHead.FindSubmatch(text[:min(len(text), maxHeadBytes)])
	if m == nil {
		return nil, [][]byte{text}
	}
	mayHaveAnchors := bytes.Contains(text, []byte(" &")) || bytes.Contains(text, []byte("[&"))
	if mayHaveAnchors {
		return nil, [][]byte{text}
	}
	head, dash := m[1], m[2]
	start, end := len(head), len(head)
	for line := range bytes.Lines(text[start:]) {
		content := bytes.TrimLeft(line, " \n")
		startsItem := bytes.HasPrefix(line, dash) && len(content) > 1 && (content[1] == ' ' || content[1] == '\n')
		isBlankOrComment := len(content) == 0 || content[0] == '#'
		indent := len(line) - len(content)
		if !startsItem && !isBlankOrComment && indent < len(dash) { // the line is not part of the list
			return nil, [][]byte{text}
		}
		if startsItem && end-start > pieceBytes {
			pieces = append(pieces, text[start:end])
			start = end
		}
		end += len(line)
	}
	return head, append(pieces, text[start:])
}

// decode parses the YAML documents in text, and calls f with each root that is not null. It stops at the first syntax
// error, and rejects the file.
func (y *yamlReader) decode(text []byte, f func(root *yaml.Node)) {
	for document, err := range yamltext.Documents(text) {
		if y.stopped() {
			return
		}
		if err != nil {
			y.reportYAMLError(text, err)
			return
		}
		for _, root := range document.Content {
			if !isNull(root) {
				f(root)
			}
		}
	}
}

// reportYAMLError rejects the file for a syntax error. It adds a hint if the file looks like a Helm template.
func (y *yamlReader) reportYAMLError(text []byte, err *yamltext.Error) {
	reason := err.Reason
	if bytes.Contains(text, []byte("{{")) {
		reason += " (render a template first, for example with `helm template`)"
	}
	y.reject(err.Line, "invalid YAML: %s", shorten(reason))
}

// isNull reports whether a YAML value is missing or null.
func isNull(n *yaml.Node) bool { return n == nil || n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// visit returns n, or its target if it is an alias, and counts the visit against [maxYAMLVisits]. It returns nil once
// reading has stopped.
func (y *yamlReader) visit(n *yaml.Node) *yaml.Node {
	y.visits++
	if y.visits > maxYAMLVisits {
		y.fatal = fmt.Errorf("%s: its YAML aliases expand to more than %d values: %s",
			y.name, maxYAMLVisits, adviceSplitFile)
	}
	switch {
	case n == nil || y.stopped():
		return nil
	case n.Kind == yaml.AliasNode:
		return n.Alias
	}
	return n
}

// mapping is a YAML mapping with its keys in the order of the file.
type mapping struct {
	keys   []*yaml.Node
	values map[string]*yaml.Node
}

func (m *mapping) add(key, value *yaml.Node) {
	m.keys = append(m.keys, key)
	m.values[key.Value] = value
}

// mapping returns the members of the node n, including merged members. A null has no members. For any other value that
// is not a mapping, it rejects the file. The label is the name of n in messages.
func (y *yamlReader) mapping(label string, n *yaml.Node) mapping {
	m := mapping{keys: make([]*yaml.Node, 0, 8), values: map[string]*yaml.Node{}}
	y.collectMembers(label, n, &m, 0)
	return m
}

// collectMembers adds the members of n that m does not have yet, and follows YAML merge keys (<<). Explicit keys take
// precedence over merged keys, and earlier merges over later ones. It rejects the file for a duplicate key, or a key
// that is not a scalar.
func (y *yamlReader) collectMembers(label string, n *yaml.Node, m *mapping, depth int) {
	if n = y.visit(n); isNull(n) {
		return
	}
	if n.Kind != yaml.MappingNode || depth > maxYAMLDepth {
		y.reject(n.Line, "%s: want a mapping", label)
		return
	}
	var merged []*yaml.Node
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := y.visit(pair[0]), y.visit(pair[1])
		switch {
		case key == nil || value == nil:
			return
		case key.Kind != yaml.ScalarNode:
			y.reject(key.Line, "%s: want text as a key", label)
		case seen[key.Value]:
			y.reject(key.Line, "%s: duplicate key %q", label, shorten(key.Value))
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = value.Content
		case key.Tag == "!!merge":
			merged = []*yaml.Node{value}
		case m.values[key.Value] == nil:
			m.add(key, value)
		}
		seen[key.Value] = true
	}
	for _, other := range merged {
		y.collectMembers(label, other, m, depth+1)
	}
}

// rejectUnknownKeys rejects the file for each key of m that is not one of the given names, because its value would be
// lost.
func (y *yamlReader) rejectUnknownKeys(label string, m mapping, names ...string) {
	for _, key := range m.keys {
		if !slices.Contains(names, key.Value) {
			y.reject(key.Line, "%s: unknown field %q: one of %s", label, shorten(key.Value), strings.Join(names, ", "))
		}
	}
}

// text returns the text of a scalar node, or the fallback for a null. For any other node, or a scalar with an unusual
// tag, it rejects the file. The label is the name of n in messages.
func (y *yamlReader) text(label string, n *yaml.Node, fallback string) string {
	if n = y.visit(n); isNull(n) {
		return fallback
	}
	switch {
	case n.Kind == yaml.MappingNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.MappingNode:
		y.reject(n.Line, "%s: want text, got a placeholder {{…}}: render the template first", label)
	case n.Kind != yaml.ScalarNode:
		y.reject(n.Line, "%s: want text", label)
	case !slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!timestamp"}, n.Tag):
		y.reject(n.Line, "%s: want text, got a value with the tag %q", label, shorten(n.Tag))
	}
	return n.Value
}

// list returns the items of a sequence node, or nil for a null. For any other node, it rejects the file. The label is
// the name of n in messages.
func (y *yamlReader) list(label string, n *yaml.Node) []*yaml.Node {
	if n = y.visit(n); isNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		y.reject(n.Line, "%s: want a list", label)
		return nil
	}
	y.visits += len(n.Content)
	return n.Content
}

// find searches the tree below n, depth first, and returns the first key node for which the match function returns
// true, or nil. It does not descend into aliases.
func (y *yamlReader) find(n *yaml.Node, match func(key string, value *yaml.Node) bool) *yaml.Node {
	if y.visit(n) == nil {
		return nil
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 { // a mapping's children are alternating keys and values
			if value := y.visit(child); value != nil && match(n.Content[i-1].Value, value) {
				return n.Content[i-1]
			}
		}
		if found := y.find(child, match); found != nil {
			return found
		}
	}
	return nil
}
