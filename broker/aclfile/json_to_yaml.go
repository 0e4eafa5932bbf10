package aclfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"
)

// forEachJSONDocument is [yamlReader.forEachDocument] for a series of JSON values. It avoids the YAML parser, which is
// several times slower and rejects some JSON escapes. Each element of a top-level array counts as a document, so a long
// list is never in memory as one tree.
func (y *yamlReader) forEachJSONDocument(text []byte, f func(root *yaml.Node)) {
	lines := lineCounter{text: text}
	d := json.NewDecoder(bytes.NewReader(text))
	for !y.stopped() {
		var document json.RawMessage
		if err := d.Decode(&document); err != nil {
			if !errors.Is(err, io.EOF) {
				y.reportJSONError(&lines, err)
			}
			return
		}
		p := jsonParser{lines: &lines, offset: int(d.InputOffset()) - len(document)}
		if document[0] == '[' {
			p.offset++
		}
		for p.more() && !y.stopped() {
			p.budget = maxYAMLItems
			if root := p.parseValue(); p.budget < 0 {
				y.fatal = errors.New(y.formatAtLine(root.Line,
					"the JSON object has more than the limit of %d keys and values: %s", maxYAMLItems, adviceSplitFile))
			} else {
				y.visits = 0 // JSON has no aliases
				f(root)
			}
			if document[0] != '[' {
				break
			}
		}
	}
}

func (y *yamlReader) reportJSONError(lines *lineCounter, err error) {
	if syntaxErr, ok := errors.AsType[*json.SyntaxError](err); ok {
		y.reject(lines.lineAt(int(syntaxErr.Offset)-1), "invalid JSON: %v", err)
		return
	}
	y.rejectWithAdvice(lines.lineAt(len(lines.text)-1), "the JSON is cut off: save it again")
}

// jsonParser converts JSON that is known to be valid to YAML nodes.
type jsonParser struct {
	lines  *lineCounter
	offset int
	budget int // the number of nodes that may still be created; negative once the limit is exceeded
}

// more moves to the next key or value, and reports whether the current object or array has one.
func (p *jsonParser) more() bool {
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

// parseValue parses the key or value at the current offset, and moves past it.
func (p *jsonParser) parseValue() *yaml.Node {
	p.budget--
	rest := p.lines.text[p.offset:]
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Line: p.lines.lineAt(p.offset)}
	switch rest[0] {
	case '{', '[':
		if n.Kind = yaml.MappingNode; rest[0] == '[' {
			n.Kind = yaml.SequenceNode
		}
		n.Content = make([]*yaml.Node, 0, 16)
		for p.offset++; p.budget >= 0 && p.more(); {
			n.Content = append(n.Content, p.parseValue())
		}
		p.offset++
	case '"':
		n.Value, n.Style = p.parseString(rest), yaml.DoubleQuotedStyle
	default:
		end := bytes.IndexAny(rest, " \t\n\r,]}[{\"")
		if end < 0 {
			end = len(rest)
		}
		p.offset += end
		if n.Value = string(rest[:end]); n.Value == "null" {
			n.Tag = "!!null"
		}
	}
	return n
}

func (p *jsonParser) parseString(rest []byte) string {
	end, escaped := 1, false
	for ; rest[end] != '"'; end++ {
		if rest[end] == '\\' {
			end, escaped = end+1, true
		}
	}
	p.offset += end + 1
	if !escaped {
		return string(rest[1:end])
	}
	var text string
	_ = json.Unmarshal(rest[:end+1], &text) // cannot fail, because the JSON is valid
	return text
}
