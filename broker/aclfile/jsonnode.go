package aclfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"
)

// jsonDocuments is [yamlReader.documents] for a series of JSON values. The YAML parser is several times slower and rejects some
// JSON escapes. The elements of an array count as documents, so a long list is never in memory as a tree.
func (y *yamlReader) jsonDocuments(text []byte, f func(root *yaml.Node)) {
	at := lines{text: text}
	d := json.NewDecoder(bytes.NewReader(text))
	for !y.stopped() {
		var document json.RawMessage
		if err := d.Decode(&document); err != nil {
			if !errors.Is(err, io.EOF) {
				y.jsonProblem(&at, err)
			}
			return
		}
		p := jsonParser{lines: &at, at: int(d.InputOffset()) - len(document)}
		if document[0] == '[' {
			p.at++
		}
		for p.more() && !y.stopped() {
			p.budget = maxYAMLItems
			if root := p.value(); p.budget < 0 {
				y.fatal = errors.New(y.at(root.Line, "the JSON object has more than the limit of %d keys and values: %s", maxYAMLItems, splitFile))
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

func (y *yamlReader) jsonProblem(at *lines, err error) {
	if wrong, ok := errors.AsType[*json.SyntaxError](err); ok {
		y.problem(at.of(int(wrong.Offset)-1), "invalid JSON: %v", err)
		return
	}
	y.refuse(at.of(len(at.text)-1), "the JSON is cut off: save it again")
}

// jsonParser makes YAML nodes of JSON that is known to be valid.
type jsonParser struct {
	lines  *lines
	at     int
	budget int // of nodes
}

// more moves to the next key or value, and reports whether the current object or array has one.
func (p *jsonParser) more() bool {
	for ; ; p.at++ {
		switch p.lines.text[p.at] {
		case ' ', '\t', '\n', '\r', ',', ':':
		case '}', ']':
			return false
		default:
			return true
		}
	}
}

func (p *jsonParser) value() *yaml.Node {
	p.budget--
	rest := p.lines.text[p.at:]
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Line: p.lines.of(p.at)}
	switch rest[0] {
	case '{', '[':
		if n.Kind = yaml.MappingNode; rest[0] == '[' {
			n.Kind = yaml.SequenceNode
		}
		n.Content = make([]*yaml.Node, 0, 16)
		for p.at++; p.budget >= 0 && p.more(); {
			n.Content = append(n.Content, p.value())
		}
		p.at++
	case '"':
		n.Value, n.Style = p.quoted(rest), yaml.DoubleQuotedStyle
	default:
		end := bytes.IndexAny(rest, " \t\n\r,]}[{\"")
		if end < 0 {
			end = len(rest)
		}
		p.at += end
		if n.Value = string(rest[:end]); n.Value == "null" {
			n.Tag = "!!null"
		}
	}
	return n
}

func (p *jsonParser) quoted(rest []byte) string {
	end, escaped := 1, false
	for ; rest[end] != '"'; end++ {
		if rest[end] == '\\' {
			end, escaped = end+1, true
		}
	}
	p.at += end + 1
	if !escaped {
		return string(rest[1:end])
	}
	var text string
	_ = json.Unmarshal(rest[:end+1], &text) // it is valid
	return text
}
