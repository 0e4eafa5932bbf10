package aclfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// forEachJSONDocument is [yamlReader.forEachDocument] for a series of JSON values. It avoids the YAML parser, which is
// several times slower and rejects some JSON escapes. Each element of a top-level array counts as a document, so such
// an array is never in memory as one tree.
func (y *yamlReader) forEachJSONDocument(text []byte, f func(root *yaml.Node)) {
	lines := lineCounter{text: text}
	d := json.NewDecoder(bytes.NewReader(text))
	for !y.stopped() {
		var document json.RawMessage
		start := int(d.InputOffset())
		if err := d.Decode(&document); err != nil {
			if !errors.Is(err, io.EOF) {
				y.reportJSONError(&lines, newSyntaxError(text[start:], start, err))
			}
			return
		}
		p := jsonParser{lines: &lines, offset: int(d.InputOffset()) - len(document)}
		isArray := document[0] == '['
		if isArray {
			p.offset++ // skip the opening bracket
		}
		for p.advanceToNext() && !y.stopped() {
			p.budget = maxYAMLItems
			root := p.parseValue()
			if p.budget < 0 {
				y.fatal = errors.New(y.formatAtLine(root.Line,
					"the JSON object has more than the limit of %d keys and values: %s", maxYAMLItems, adviceSplitFile))
			} else {
				y.visits = 0 // the limit on visits guards against YAML aliases, which JSON lacks
				f(root)
			}
			if !isArray {
				break
			}
		}
	}
}

// reportJSONError rejects the file at the line of a mistake in its JSON.
func (y *yamlReader) reportJSONError(lines *lineCounter, err *syntaxError) {
	if errors.Is(err, textfile.ErrJSONCutOff) {
		y.rejectWithAdvice(lines.lineAt(err.offset), "%v", err)
		return
	}
	y.reject(lines.lineAt(err.offset), "%v", err)
}

// jsonParser converts JSON that is known to be valid to YAML nodes.
type jsonParser struct {
	lines  *lineCounter
	offset int
	budget int // the number of nodes that may still be created; negative once the limit is exceeded
}

// advanceToNext skips white space, commas and colons. It returns true if it stops at a key or value, and false if it
// stops at the closing bracket of the current object or array.
func (p *jsonParser) advanceToNext() bool {
	for ; ; p.offset++ {
		switch p.lines.text[p.offset] {
		case ' ', '\t', '\n', '\r', ',', ':':
		case '}', ']':
			return false
		default:
			return true
		}
	}
}

// parseValue parses the key or value at the current offset into a YAML node, and moves past it. Numbers and booleans
// become strings. If the budget of nodes runs out, the result is incomplete and p.budget is negative.
func (p *jsonParser) parseValue() *yaml.Node {
	p.budget--
	remaining := p.lines.text[p.offset:]
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Line: p.lines.lineAt(p.offset)}
	switch remaining[0] {
	case '{', '[':
		node.Kind = yaml.MappingNode
		if remaining[0] == '[' {
			node.Kind = yaml.SequenceNode
		}
		node.Content = make([]*yaml.Node, 0, 16)
		p.offset++ // skip the opening bracket
		for p.budget >= 0 && p.advanceToNext() {
			node.Content = append(node.Content, p.parseValue())
		}
		p.offset++ // skip the closing bracket
	case '"':
		node.Value = p.parseString(remaining)
		node.Style = yaml.DoubleQuotedStyle
	default:
		end := bytes.IndexAny(remaining, " \t\n\r,]}[{\"")
		if end < 0 {
			end = len(remaining)
		}
		p.offset += end
		node.Value = string(remaining[:end])
		if node.Value == "null" {
			node.Tag = "!!null"
		}
	}
	return node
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
