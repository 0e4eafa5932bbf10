package aclfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	itemsLine    = "items:\n"
	maxListItems = MaxACLs // a longer List is parsed as a whole, under the limits for documents
)

// forEachDocument is like [yamlReader.forEachDocument], but passes a Kubernetes List to f as a series of Lists with one
// item each, because the tree of a whole List takes many times the size of its text. All items are parsed before the
// first is passed on, so a file that cannot be split safely is still read as a whole.
func (s *strimziReader) forEachDocument(text []byte, f func(root *yaml.Node)) {
	items := kubernetesItems(text)
	if items == nil {
		s.yamlReader.forEachDocument(text, f)
		return
	}
	for i := 0; i < len(items) && !s.stopped(); i++ {
		item := items[i].unpack()
		items[i] = nil
		list := &yaml.Node{Kind: yaml.MappingNode, Line: item.Line}
		appendField(list, "items", &yaml.Node{Kind: yaml.SequenceNode, Line: item.Line, Content: []*yaml.Node{item}})
		known := len(s.kafkaUsers.users)
		s.visits = 0 // the items have no aliases
		f(list)
		for _, user := range s.kafkaUsers.users[known:] {
			user.pack()
		}
	}
}

// kubernetesItems returns the items of a file that consists of one Kubernetes List. It returns nil if the file is
// anything else, or cannot be split safely.
func kubernetesItems(text []byte) []packedNode {
	if jsonStart.Match(bytes.TrimSpace(text)) {
		return jsonItems(text)
	}
	return yamlItems(text)
}

// findItemsKey returns the key node "items" of a Kubernetes List. It returns nil if list is not a List in block style,
// or has an unknown or duplicate field, which the regular reader must report.
func findItemsKey(list *yaml.Node) *yaml.Node {
	if list == nil || list.Kind != yaml.MappingNode || list.Style != 0 {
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

// jsonItems is [kubernetesItems] for JSON.
func jsonItems(text []byte) []packedNode {
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) || !json.Valid(text) {
		return nil
	}
	p := jsonParser{lines: &lineCounter{text: text}, offset: bytes.IndexByte(text, '{') + 1, budget: maxYAMLItems}
	list := &yaml.Node{Kind: yaml.MappingNode}
	var items []packedNode
	for p.budget >= 0 && p.more() {
		key := p.parseValue()
		p.more() // moves to the value
		if key.Value != "items" || text[p.offset] != '[' {
			list.Content = append(list.Content, key, p.parseValue())
			continue
		}
		list.Content = append(list.Content, key, &yaml.Node{Kind: yaml.SequenceNode})
		p.offset++
		for p.budget >= 0 && p.more() {
			items = append(items, pack(p.parseValue(), 0))
		}
		p.offset++
	}
	if p.budget < 0 || findItemsKey(list) == nil {
		return nil
	}
	return items
}

// yamlItems is [kubernetesItems] for YAML. It cuts the text at lines that look like the start of an item, and lets the
// parser confirm each cut: a cut inside quotes or brackets leaves a part that is not valid YAML.
func yamlItems(text []byte) []packedNode {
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
	key := findItemsKey(parseSingleDocument(slices.Concat(head, []byte("items: []\n"), tail)))
	startsLine := len(head) == 0 || bytes.HasSuffix(head, []byte("\n"))
	if !startsLine || key == nil || key.Line != linesAbove+1 {
		return nil
	}
	items := make([]packedNode, len(parts))
	for i, part := range parts {
		list := parseSingleDocument(slices.Concat([]byte(itemsLine), part))
		if list == nil || len(list.Content) != 2 || len(list.Content[1].Content) != 1 {
			return nil
		}
		items[i] = pack(list.Content[1].Content[0], linesAbove)
		linesAbove += bytes.Count(part, []byte("\n"))
	}
	return items
}

// cutItems returns the text of each item of the block sequence that text starts with, and the text after the sequence.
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
	if exceedsYAMLLimits(text) {
		return nil
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var document, next yaml.Node
	if decoder.Decode(&document) != nil || hasAlias(&document) {
		return nil
	}
	if !errors.Is(decoder.Decode(&next), io.EOF) {
		return nil
	}
	return document.Content[0]
}

func hasAlias(n *yaml.Node) bool {
	return n.Kind == yaml.AliasNode || slices.ContainsFunc(n.Content, hasAlias)
}
