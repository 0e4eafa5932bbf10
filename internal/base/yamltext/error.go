package yamltext

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// Error is a mistake in a YAML text.
type Error struct {
	Line   int // counted from 1
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("yaml: line %d: %s", e.Line, e.Reason) }

// NewError describes an error of package yaml in a text. The text may be nil for an error of [yaml.Node.Decode]. The
// library names the place where it noticed a mistake, which can be far below the line to correct.
func NewError(text []byte, err error) *Error {
	refusal, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return &Error{1, strings.TrimPrefix(err.Error(), "yaml: ")}
	}
	e := &Error{max(refusal.Mark.Line, 1), refusal.Message}
	startsWith := func(words string) bool { return strings.HasPrefix(refusal.Message, words) }
	isOpenQuote := strings.HasSuffix(refusal.ContextMsg, "quoted scalar") && startsWith("found unexpected")
	switch {
	case refusal.Stage == yaml.ReaderStage: // its marks have only a byte offset
		e.Line = textfile.LineAt(text, refusal.Mark.Index)
	case startsWith("unknown anchor"): // the message quotes the value, which may be a password
		e.Reason = "a value that starts with * names no anchor: put it in quotes"
	case isOpenQuote, startsWith(missingColon):
		e.Line = refusal.ContextMark.Line
	case startsWith("did not find expected ','") && refusal.ContextMark.Line < e.Line: // a bracket is open
		e.Reason += fmt.Sprintf(" by line %d", e.Line)
		e.Line = refusal.ContextMark.Line
	case startsWith("mapping values are not allowed"):
		if distance := linesToKeyWithoutColon(text[:offsetOf(text, refusal.Mark)]); distance > 0 {
			e.Line -= distance
			e.Reason = missingColon
		}
	}
	atTab := bytes.HasPrefix(text[offsetOf(text, refusal.Mark):], []byte("\t"))
	e.explain(text, refusal.Stage == yaml.ReaderStage, atTab || strings.Contains(refusal.Message, "tab character"))
	return e
}

const missingColon = "could not find expected ':'"

// keyWithoutColon matches a line without a key, empty lines and comments, and then a line up to the colon of its key.
// Its groups are the indentation of the two lines.
var keyWithoutColon = regexp.MustCompile(`(?m)^( *)[^\s#-](?:[^:\n]|:\S)*\n(?: *(?:#.*)?\n)*( *)(?:[^:\n]|:\S)*\z`)

// linesToKeyWithoutColon returns how many lines above its end a text has a key that lacks its colon, or 0. The parser
// takes such a key for a value, which continues in the indented line below it.
func linesToKeyWithoutColon(text []byte) int {
	const maxBytes = 4096
	m := keyWithoutColon.FindSubmatch(text[max(len(text)-maxBytes, 0):])
	if len(m) < 3 || len(m[2]) <= len(m[1]) {
		return 0
	}
	return bytes.Count(m[0], []byte("\n"))
}
