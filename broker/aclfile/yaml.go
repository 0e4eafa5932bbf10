package aclfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Bounds of the memory and time that a YAML file may take.
const (
	maxYAMLItems  = 4_000_000  // lines and list items, counted before parsing
	maxYAMLVisits = 20_000_000 // nodes visited, which aliases multiply
	maxYAMLDepth  = 16         // lists in lists and merges of merges, which an alias can make endless
)

// yamlReader reads the nodes of a YAML file. It follows aliases and merge keys.
type yamlReader struct {
	*reading

	visits   int
	inPieces bool // a long list may be read as several shorter ones
}

// documents calls f with the root of each document that is not empty. The text may be JSON.
func (y *yamlReader) documents(text []byte, f func(root *yaml.Node)) {
	if jsonStart.Match(bytes.TrimSpace(text)) && !bytes.Contains(text, []byte("\n---")) {
		y.jsonDocuments(text, f)
		return
	}
	if exceedsYAMLLimits(text) {
		y.fatal = fmt.Errorf("%s: the file exceeds the limit for YAML of %d MiB or %d lines and list items: %s", y.name, MaxYAMLBytes>>20, maxYAMLItems, splitFile)
		return
	}
	head, pieces := []byte(nil), [][]byte{text}
	if y.inPieces {
		head, pieces = splitList(text)
	}
	above := 0
	for _, piece := range pieces { // empty lines keep the line numbers
		y.decode(slices.Concat(head, bytes.Repeat([]byte("\n"), above), piece), f)
		above += bytes.Count(piece, []byte("\n"))
	}
}

func exceedsYAMLLimits(text []byte) bool {
	items := 0
	for _, start := range []string{"\n", ",", "[", "{", "- ", "? "} {
		items += bytes.Count(text, []byte(start))
	}
	return len(text) > MaxYAMLBytes || items > maxYAMLItems
}

var listHead = regexp.MustCompile(`\A((?: *(?:#.*|---)?\n)*(?:\w+: *\n(?: *(?:#.*)?\n)*)?)( *-)\s`)

// splitList cuts a file that is one list, alone or under one key, between its items: the tree of a whole list takes 30 times the
// size of its text. Any other file, and one that may have anchors, is one piece.
func splitList(text []byte) (head []byte, pieces [][]byte) {
	const pieceBytes = 1 << 20
	m := listHead.FindSubmatch(text[:min(len(text), 1<<16)])
	if m == nil || bytes.Contains(text, []byte(" &")) || bytes.Contains(text, []byte("[&")) {
		return nil, [][]byte{text}
	}
	head, dash := m[1], m[2]
	start, end := len(head), len(head)
	for line := range bytes.Lines(text[start:]) {
		content := bytes.TrimLeft(line, " \n")
		item := bytes.HasPrefix(line, dash) && len(content) > 1 && (content[1] == ' ' || content[1] == '\n')
		if !item && len(content) > 0 && content[0] != '#' && len(line)-len(content) < len(dash) {
			return nil, [][]byte{text}
		}
		if item && end-start > pieceBytes {
			pieces, start = append(pieces, text[start:end]), end
		}
		end += len(line)
	}
	return head, append(pieces, text[start:])
}

func (y *yamlReader) decode(text []byte, f func(root *yaml.Node)) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for !y.stopped() {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			y.syntaxProblem(text, err)
			return
		}
		for _, root := range document.Content {
			if !isNull(root) {
				f(root)
			}
		}
	}
}

func (y *yamlReader) syntaxProblem(text []byte, err error) {
	line, reason := 1, strings.TrimPrefix(err.Error(), "yaml: ")
	if where, rest, ok := strings.Cut(reason, ": "); ok {
		if n, err := strconv.Atoi(strings.TrimPrefix(where, "line ")); err == nil {
			line, reason = n, rest
		}
	}
	if bytes.Contains(text, []byte("{{")) {
		reason += " (render a template first, for example with `helm template`)"
	}
	y.problem(line, "invalid YAML: %s", shorten(reason))
}

func isNull(n *yaml.Node) bool { return n == nil || n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// visit resolves an alias and counts the work. It returns nil once the file is refused.
func (y *yamlReader) visit(n *yaml.Node) *yaml.Node {
	y.visits++
	if y.visits > maxYAMLVisits {
		y.fatal = fmt.Errorf("%s: its YAML aliases expand to more than %d values: %s", y.name, maxYAMLVisits, splitFile)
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

// mapping returns the members of n. A null has none; any other value that is not a mapping is a problem.
func (y *yamlReader) mapping(what string, n *yaml.Node) mapping {
	m := mapping{keys: make([]*yaml.Node, 0, 8), values: map[string]*yaml.Node{}}
	y.collect(what, n, &m, 0)
	return m
}

// collect adds the members of n that m lacks. Explicit keys win over merged ones, and earlier merges over later ones.
func (y *yamlReader) collect(what string, n *yaml.Node, m *mapping, depth int) {
	if n = y.visit(n); isNull(n) {
		return
	}
	if n.Kind != yaml.MappingNode || depth > maxYAMLDepth {
		y.problem(n.Line, "%s: want a mapping", what)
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
			y.problem(key.Line, "%s: want text as a key", what)
		case seen[key.Value]:
			y.problem(key.Line, "%s: duplicate key %q", what, shorten(key.Value))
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
		y.collect(what, other, m, depth+1)
	}
}

// only refuses keys whose values would be lost.
func (y *yamlReader) only(what string, m mapping, names ...string) {
	for _, key := range m.keys {
		if !slices.Contains(names, key.Value) {
			y.problem(key.Line, "%s: unknown field %q: one of %s", what, shorten(key.Value), strings.Join(names, ", "))
		}
	}
}

// text returns the text of a scalar, or otherwise for a null.
func (y *yamlReader) text(what string, n *yaml.Node, otherwise string) string {
	if n = y.visit(n); isNull(n) {
		return otherwise
	}
	switch {
	case n.Kind == yaml.MappingNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.MappingNode:
		y.problem(n.Line, "%s: want text, got a placeholder {{…}}: render the template first", what)
	case n.Kind != yaml.ScalarNode:
		y.problem(n.Line, "%s: want text", what)
	case !slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!timestamp"}, n.Tag):
		y.problem(n.Line, "%s: want text, got a value with the tag %q", what, shorten(n.Tag))
	}
	return n.Value
}

// list returns the items of a sequence. A null has none.
func (y *yamlReader) list(what string, n *yaml.Node) []*yaml.Node {
	if n = y.visit(n); isNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		y.problem(n.Line, "%s: want a list", what)
		return nil
	}
	y.visits += len(n.Content)
	return n.Content
}

// find returns the first key below n that matches. It does not descend into aliases.
func (y *yamlReader) find(n *yaml.Node, match func(key string, value *yaml.Node) bool) *yaml.Node {
	if y.visit(n) == nil {
		return nil
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 {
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
