package yamltext

import (
	"bytes"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// The explanations of characters that an editor does not show, for any YAML file.
const (
	ReasonTab          = "found a tab, which YAML does not allow here: indent nested keys with spaces"
	ReasonNoBreakSpace = "the line has a no-break space (U+00A0), which YAML does not treat as a space"
)

const noBreakSpace = "\u00a0"

// noBreakSpaceLine returns the first line on which a no-break space stands where YAML needs a space, or 0: in the
// indentation, or after the colon of a key or the dash of an item. Text copied from a web page often has one.
func noBreakSpaceLine(text []byte) int {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		before, _, found := bytes.Cut(line, []byte(noBreakSpace))
		if !found {
			continue
		}
		before = bytes.TrimLeft(before, " -")
		isAfterKey := bytes.HasSuffix(before, []byte(":")) && !bytes.HasPrefix(before, []byte("#")) && !bytes.Contains(before, []byte(": "))
		if len(before) == 0 || isAfterKey {
			return number
		}
	}
	return 0
}

// findNoBreakIndent returns the first key below n that is indented with a no-break space, or nil. The parser takes that
// for a part of the key, and the key for one of an outer mapping.
func findNoBreakIndent(n *yaml.Node) *yaml.Node {
	for i, child := range n.Content {
		isPlainKey := n.Kind == yaml.MappingNode && i%2 == 0 && child.Style == 0
		if isPlainKey && strings.HasPrefix(child.Value, noBreakSpace) {
			return child
		}
		if key := findNoBreakIndent(child); key != nil {
			return key
		}
	}
	return nil
}

// explain replaces the parser's words if an invisible character or the encoding is the likely cause.
func (e *Error) explain(text []byte, isEncoding, isTab bool) {
	if isEncoding {
		if _, notText := textfile.Decode(text); notText != nil {
			e.Line, e.Reason = notText.Line, notText.Error()
		}
		return
	}
	switch line := noBreakSpaceLine(text); {
	case isTab:
		e.Reason = ReasonTab
	case line > 0 && line <= e.Line+1: // the parser may blame the key above it
		e.Line, e.Reason = line, ReasonNoBreakSpace
	}
}
