package aclfile

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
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
	if !y.splitLongLists || kubefile.IsJSON(text) {
		y.decode(text, visit)
		return
	}
	if err := kubefile.CheckYAMLSize(y.name, text); err != nil {
		y.report(err)
		return
	}
	head, pieces := splitList(text)
	linesAbove := 0
	for _, piece := range pieces { // pad each piece with empty lines to keep its line numbers
		y.decode(slices.Concat(head, bytes.Repeat([]byte("\n"), linesAbove), piece), visit)
		linesAbove += bytes.Count(piece, []byte("\n"))
	}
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

// decode calls f with the root of each document of a text. It stops at the first syntax error, and rejects the file.
func (y *yamlReader) decode(text []byte, f func(root *yaml.Node)) {
	isJSON := kubefile.IsJSON(text)
	for root, err := range kubefile.Documents(y.name, text) {
		if y.stopped() {
			return
		}
		if err != nil {
			y.report(err)
			return
		}
		if isJSON {
			y.visits = 0 // the limit on visits guards against YAML aliases, which JSON lacks
		}
		f(root)
	}
}

// report rejects the file for a syntax error or an exceeded limit.
func (y *yamlReader) report(err *kubefile.Error) {
	switch {
	case err.IsLimit:
		y.fatal = err
	case errors.Is(err, textfile.ErrJSONCutOff):
		y.rejectWithAdvice(err.Line, "%v", err.Err)
	default:
		y.reject(err.Line, "%v", err.Err)
	}
}

// visit returns n, or its target if it is an alias, and counts the visit against [kubefile.MaxVisits]. It returns nil once
// reading has stopped.
func (y *yamlReader) visit(n *yaml.Node) *yaml.Node {
	y.visits++
	if y.visits > kubefile.MaxVisits {
		y.fatal = kubefile.AliasError(y.name)
	}
	switch {
	case n == nil || y.stopped():
		return nil
	case n.Kind == yaml.AliasNode:
		return n.Alias
	}
	return n
}

// mapping returns the members of the node n, including merged members. A null has no members. For any other value that
// is not a mapping, it rejects the file. The label is the name of n in messages.
func (y *yamlReader) mapping(label string, n *yaml.Node) kubefile.Mapping {
	m := kubefile.Members(y.visit(n), func(flawed *yaml.Node, flaw kubefile.Flaw) {
		switch flaw {
		case kubefile.NoMapping:
			y.reject(flawed.Line, "%s: want a mapping", label)
		case kubefile.KeyIsNoText:
			y.reject(flawed.Line, "%s: want text as a key", label)
		case kubefile.RepeatedKey:
			y.reject(flawed.Line, "%s: duplicate key %q", label, shorten(flawed.Value))
		}
	})
	y.visits += m.Visits
	return m
}

// rejectUnknownKeys rejects the file for each key of m that is not one of the given names, because its value would be
// lost.
func (y *yamlReader) rejectUnknownKeys(label string, m kubefile.Mapping, names ...string) {
	for _, key := range m.Keys {
		if !slices.Contains(names, key.Value) {
			y.reject(key.Line, "%s: unknown field %q: one of %s", label, shorten(key.Value), strings.Join(names, ", "))
		}
	}
}

// text returns the text of a scalar node, or the fallback for a null. For any other node, or a scalar with an unusual
// tag, it rejects the file. The label is the name of n in messages.
func (y *yamlReader) text(label string, n *yaml.Node, fallback string) string {
	if n = y.visit(n); kubefile.IsNull(n) {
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
	if n = y.visit(n); kubefile.IsNull(n) {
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
