package kubefile

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/base/yamltext"
)

const (
	itemsLine    = "items:\n"
	maxListItems = 500_000 // a List with more items is not split, but parsed as a whole under the usual YAML limits
)

// splitList returns the items of a file that consists of one Kubernetes List. It returns nil if the file is
// anything else, or cannot be split safely.
func splitList(text []byte) []Packed {
	if BeginsAsJSON(text) {
		return jsonItems(text)
	}
	return yamlItems(text)
}

// findItemsKey returns the node of the key "items" in a Kubernetes List. It returns nil if the node is not a List in
// block style. It also returns nil if the List has an unknown or duplicate field, so that the file is read as a whole
// and the problem is reported.
func findItemsKey(list *yaml.Node) *yaml.Node {
	if list == nil || list.Kind != yaml.MappingNode || list.Style != 0 { // style 0 is block style
		return nil
	}
	keys := map[string]*yaml.Node{}
	for pair := range slices.Chunk(list.Content, 2) {
		key := pair[0]
		value := pair[1]
		known := key.Tag == "!!str" && slices.Contains([]string{"apiVersion", "items", "kind", "metadata"}, key.Value)
		namesList := value.Tag == "!!str" && strings.HasSuffix(value.Value, "List")
		otherKind := key.Value == "kind" && !namesList
		if !known || otherKind || keys[key.Value] != nil {
			return nil
		}
		keys[key.Value] = key
	}
	return keys["items"]
}

// jsonItems is [splitList] for JSON.
func jsonItems(text []byte) []Packed {
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) || !json.Valid(text) {
		return nil
	}
	p := jsonParser{lines: &textfile.LineCounter{Text: text}, offset: bytes.IndexByte(text, '{') + 1, budget: MaxItems}
	list := &yaml.Node{Kind: yaml.MappingNode}
	var items []Packed
	for p.budget >= 0 && p.advanceToNext() {
		key := p.parseValue()
		p.advanceToNext() // skip the colon after the key
		if key.Value != "items" || text[p.offset] != '[' {
			list.Content = append(list.Content, key, p.parseValue())
			continue
		}
		list.Content = append(list.Content, key, &yaml.Node{Kind: yaml.SequenceNode})
		p.offset++ // skip the opening bracket
		for p.budget >= 0 && p.advanceToNext() {
			const linesAbove = 0 // the parser's line numbers already count from the start of the file
			items = append(items, pack(p.parseValue(), linesAbove))
		}
		p.offset++ // skip the closing bracket
	}
	if p.budget < 0 || findItemsKey(list) == nil {
		return nil
	}
	return items
}

// yamlItems is [splitList] for YAML. It cuts the text at lines that look like the start of an item, and lets the
// parser confirm each cut: a cut inside quotes or brackets leaves a part that is not valid YAML. It also parses the
// text around the items, with an empty list in their place, to confirm that the file is a Kubernetes List.
func yamlItems(text []byte) []Packed {
	head, body, found := bytes.Cut(text, []byte(itemsLine))
	if !found || len(text) > MaxYAMLBytes {
		return nil
	}
	mayHaveDirective := bytes.Contains(head, []byte("%"))
	hasOtherLineBreaks := bytes.ContainsAny(text, "\r\u0085\u2028\u2029")
	if mayHaveDirective || hasOtherLineBreaks {
		return nil
	}
	parts, tail := cutItems(body)
	if len(parts) == 0 {
		return nil
	}
	linesAbove := bytes.Count(head, []byte("\n"))
	withoutItems := slices.Concat(head, []byte("items: []\n"), tail)
	key := findItemsKey(parseSingleDocument(withoutItems))
	startsLine := len(head) == 0 || bytes.HasSuffix(head, []byte("\n"))
	if !startsLine || key == nil || key.Line != linesAbove+1 {
		return nil
	}
	items := make([]Packed, len(parts))
	for i, part := range parts {
		list := parseSingleDocument(slices.Concat([]byte(itemsLine), part))
		// The mapping must have only the key "items" (Content[0]), whose value (Content[1]) has one item.
		if list == nil || len(list.Content) != 2 || len(list.Content[1].Content) != 1 {
			return nil
		}
		items[i] = pack(list.Content[1].Content[0], linesAbove)
		linesAbove += bytes.Count(part, []byte("\n"))
	}
	return items
}

// cutItems splits text that starts with a YAML block sequence into the text of each item, and the text after the
// sequence. It returns no items if the text starts with something else, or has more than [maxListItems] items.
func cutItems(text []byte) (parts [][]byte, tail []byte) {
	indent := len(text) - len(bytes.TrimLeft(text, " "))
	dash := []byte(strings.Repeat(" ", indent) + "- ")
	if !bytes.HasPrefix(text, dash) {
		return nil, text
	}
	var start, end int
	for line := range bytes.Lines(text) {
		startsItem := bytes.HasPrefix(line, dash)
		continuesItem := strings.IndexByte(" \t#\n", line[0]) >= 0
		if !startsItem && !continuesItem {
			break
		}
		if startsItem && end > 0 {
			parts = append(parts, text[start:end])
			start = end
		}
		if len(parts) == maxListItems {
			return nil, text
		}
		end += len(line)
	}
	return append(parts, text[start:end]), text[end:]
}

// parseSingleDocument returns the root node of text, or nil unless text is exactly one valid YAML document without
// aliases.
func parseSingleDocument(text []byte) *yaml.Node {
	if CheckYAMLSize("", text) != nil {
		return nil
	}
	var root *yaml.Node
	for document, err := range yamltext.Documents(text) {
		if err != nil || root != nil || hasAlias(document) {
			return nil
		}
		root = document.Content[0]
	}
	return root
}

// hasAlias reports whether the YAML tree n contains an alias.
func hasAlias(n *yaml.Node) bool {
	return n.Kind == yaml.AliasNode || slices.ContainsFunc(n.Content, hasAlias)
}
