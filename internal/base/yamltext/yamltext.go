// Package yamltext parses the YAML files of other tools into nodes, and finds the line of a syntax error.
//
// The parser follows YAML 1.2. kubectl and Helm accept more, so [Documents] also reads the forms that kubernetes.go
// lists. An alias may name an anchor of an earlier document. Aliases are never expanded here: the caller limits that.
package yamltext

import (
	"bytes"
	"errors"
	"io"
	"iter"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/aliasdata"
)

// Documents yields the document nodes of a UTF-8 text. A syntax error ends the sequence.
func Documents(text []byte) iter.Seq2[*yaml.Node, *Error] {
	return func(yield func(*yaml.Node, *Error) bool) {
		// Each rewrite parses the text again from its start.
		const maxRewrites, maxReparsedBytes = 100, 32 << 20
		rewritesLeft := min(maxRewrites, 1+maxReparsedBytes/(1+len(text)))
		current := text
		loader := newLoader(current)
		for parsed, yielded := 0, 0; ; {
			document := new(yaml.Node)
			err := loader.Load(document)
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				rewritten := rewrite(current, err)
				if rewritten == nil || rewritesLeft == 0 {
					yield(nil, NewError(current, err))
					return
				}
				rewritesLeft--
				current = rewritten
				loader = newLoader(current)
				parsed = 0
				continue
			}
			parsed++
			if parsed <= yielded {
				continue
			}
			yielded++
			if !yieldDocument(document, yield) {
				return
			}
		}
	}
}

// yieldDocument yields a parsed document, or its mistake, and reports whether to go on.
func yieldDocument(document *yaml.Node, yield func(*yaml.Node, *Error) bool) bool {
	if key := findNoBreakIndent(document); key != nil {
		yield(nil, &Error{key.Line, ReasonNoBreakSpace})
		return false
	}
	restoreText(document)
	return yield(document, nil)
}

func newLoader(text []byte) *yaml.Loader {
	// Both calls fail only for invalid options.
	anchors, _ := aliasdata.New(aliasdata.WithStream(true))
	loader, _ := yaml.NewLoader(bytes.NewReader(text), yaml.WithV3Defaults(), yaml.WithPlugin(anchors))
	return loader
}

// offsetOf returns the byte offset of a mark of the scanner or parser, which count characters.
func offsetOf(text []byte, mark yaml.Mark) int {
	characters := 0
	for offset := range string(text) {
		if characters == mark.Index {
			return offset
		}
		characters++
	}
	return len(text)
}
