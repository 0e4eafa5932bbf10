package yamltext

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// rewrite returns the text with the form that the parser has refused in YAML 1.2, on the same line. It returns nil if
// kubectl refuses that form too.
func rewrite(text []byte, err error) []byte {
	refusal, ok := errors.AsType[*yaml.LoadError](err)
	if !ok || refusal.Stage != yaml.ScannerStage {
		return nil
	}
	offset := offsetOf(text, refusal.Mark)
	for _, form := range []struct{ message, refused, valid string }{
		{"cannot start any token", `-`, `"-"`},              // [kubectl, apply, -f, -]
		{"comment without preceding whitespace", `#`, ` #`}, // "text"# comment
		{"unknown escape character", `\'`, `'`},             // "it\'s"
	} {
		rest, found := bytes.CutPrefix(text[offset:], []byte(form.refused))
		if found && strings.Contains(refusal.Message, form.message) {
			return slices.Concat(text[:offset], []byte(form.valid), rest)
		}
	}
	return nil
}

// restoreText changes the nodes below n that kubectl reads as text, and the parser does not.
func restoreText(n *yaml.Node) {
	for i, child := range n.Content {
		isKey := n.Kind == yaml.MappingNode && i%2 == 0
		isInFlowList := n.Kind == yaml.SequenceNode && n.Style&yaml.FlowStyle != 0
		switch {
		case child.Kind == yaml.ScalarNode && child.Tag == "!": // ! '*', as Ruby writes it
			child.Tag = "!!str"
		case child.Tag == "!!merge" && !isKey: // the value <<, which Decode would drop
			child.Tag = "!!str"
		case isInFlowList && isWordWithColon(child): // [2001:db8::]
			*child = yaml.Node{
				Kind: yaml.ScalarNode, Tag: "!!str", Value: child.Content[0].Value + ":", Line: child.Line, Column: child.Column,
			}
		default:
			restoreText(child)
		}
	}
}

// isWordWithColon reports whether n is a mapping without braces, of one unquoted key and no value.
func isWordWithColon(n *yaml.Node) bool {
	if n.Kind != yaml.MappingNode || len(n.Content) != 2 {
		return false
	}
	key, value := n.Content[0], n.Content[1]
	hasBraces := key.Line != n.Line || key.Column != n.Column
	isUnquoted := key.Kind == yaml.ScalarNode && key.Style == 0
	lacksValue := value.Tag == "!!null" && value.Value == ""
	return !hasBraces && isUnquoted && lacksValue
}
