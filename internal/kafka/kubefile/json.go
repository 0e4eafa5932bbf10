package kubefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"strconv"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// jsonDocuments is [Documents] for a series of JSON values. It avoids the YAML parser, which is several times slower
// and rejects some JSON escapes. Each element of a top-level array counts as a document, so such an array is never in
// memory as one tree.
func jsonDocuments(file string, text []byte) iter.Seq2[*yaml.Node, *Error] {
	return func(yield func(*yaml.Node, *Error) bool) {
		p := jsonParser{lines: &textfile.LineCounter{Text: text}}
		d := json.NewDecoder(bytes.NewReader(text))
		for {
			var value json.RawMessage
			start := int(d.InputOffset())
			err := d.Decode(&value)
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				offset, mistake := textfile.JSONMistake(text[start:], err)
				yield(nil, &Error{File: file, Line: p.lines.LineAt(start + offset), Err: mistake})
				return
			}
			p.offset = int(d.InputOffset()) - len(value)
			if !p.yieldDocuments(file, yield) {
				return
			}
		}
	}
}

// jsonParser converts JSON that is known to be valid to YAML nodes.
type jsonParser struct {
	lines  *textfile.LineCounter
	offset int
	budget int // the number of nodes that may still be created; negative once the limit is exceeded
}

// yieldDocuments yields the value at the current offset, or the elements of an array. It reports whether to go on.
func (p *jsonParser) yieldDocuments(file string, yield func(*yaml.Node, *Error) bool) bool {
	isArray := p.lines.Text[p.offset] == '['
	if isArray {
		p.offset++ // skip the opening bracket
	}
	for p.advanceToNext() {
		p.budget = MaxItems
		root := p.parseValue()
		if p.budget < 0 {
			yield(nil, limitError(file, root.Line, "the JSON object has more than the limit of %d keys and values", MaxItems))
			return false
		}
		if !yield(root, nil) {
			return false
		}
		if !isArray {
			break
		}
	}
	return true
}

// advanceToNext skips white space, commas and colons. It returns true if it stops at a key or value, and false if it
// stops at the closing bracket of the current object or array.
func (p *jsonParser) advanceToNext() bool {
	for ; ; p.offset++ {
		switch p.lines.Text[p.offset] {
		case ' ', '\t', '\n', '\r', ',', ':':
		case '}', ']':
			return false
		default:
			return true
		}
	}
}

// parseValue parses the key or value at the current offset into a YAML node, and moves past it. If the
// budget of nodes runs out, the result is incomplete and p.budget is negative.
func (p *jsonParser) parseValue() *yaml.Node {
	p.budget--
	remaining := p.lines.Text[p.offset:]
	node := &yaml.Node{Kind: yaml.ScalarNode, Line: p.lines.LineAt(p.offset)}
	switch remaining[0] {
	case '{', '[':
		node.Kind, node.Tag = yaml.MappingNode, "!!map"
		if remaining[0] == '[' {
			node.Kind, node.Tag = yaml.SequenceNode, "!!seq"
		}
		node.Content = make([]*yaml.Node, 0, 16)
		p.offset++ // skip the opening bracket
		for p.budget >= 0 && p.advanceToNext() {
			node.Content = append(node.Content, p.parseValue())
		}
		p.offset++ // skip the closing bracket
	case '"':
		node.Value = p.parseString(remaining)
		node.Tag = "!!str"
		node.Style = yaml.DoubleQuotedStyle
	default:
		end := bytes.IndexAny(remaining, " \t\n\r,]}[{\"")
		if end < 0 {
			end = len(remaining)
		}
		p.offset += end
		node.Value = string(remaining[:end])
		node.Tag = literalTag(node.Value)
	}
	return node
}

// literalTag returns the tag that YAML gives a JSON value without quotes.
func literalTag(literal string) string {
	switch literal {
	case "null":
		return "!!null"
	case "true", "false":
		return "!!bool"
	}
	if _, err := strconv.ParseInt(literal, 10, 64); err != nil {
		return "!!float"
	}
	return "!!int"
}

// parseString decodes the quoted string at the start of the remaining text, and moves past it.
func (p *jsonParser) parseString(remaining []byte) string {
	end := 1 // the index of the closing quote, once the loop has found it
	escaped := false
	for ; remaining[end] != '"'; end++ {
		if remaining[end] == '\\' {
			escaped = true
			end++ // skip the escaped character, which may be a quote
		}
	}
	p.offset += end + 1
	if !escaped {
		return string(remaining[1:end])
	}
	var text string
	_ = json.Unmarshal(remaining[:end+1], &text) // cannot fail, because the JSON is valid
	return text
}
