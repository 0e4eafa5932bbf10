package texttable

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
)

// ErrJSONCutOff is the mistake of a text that ends before its JSON value does.
var ErrJSONCutOff = errors.New("the JSON is cut off: save it again")

// quotedEscape matches the part of a string that the decoder quotes in its error. It may belong to a password.
var quotedEscape = regexp.MustCompile(`(escape sequence|surrogate pair) .* in string`)

// JSONMistake returns the first mistake of a text that a decoder has refused as one JSON value, and the offset of the
// byte that has it. The errors and offsets of package json depend on which of its methods met the mistake.
func JSONMistake(text []byte) (offset int, mistake error) {
	const space = " \t\r\n"
	d := jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	_, err := d.ReadValue()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return max(len(bytes.TrimRight(text, space))-1, 0), ErrJSONCutOff
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return int(syntax.ByteOffset), fmt.Errorf("invalid JSON: %s", quotedEscape.ReplaceAllString(syntax.Err.Error(), "$1 in string"))
	}
	rest := bytes.TrimLeft(text[d.InputOffset():], space)
	return len(text) - len(rest), errors.New("invalid JSON: unexpected text after the document")
}

// LineAt returns the number of the line that contains an offset, counting from 1.
func LineAt(text []byte, offset int) int {
	return 1 + bytes.Count(text[:min(offset, len(text))], []byte("\n"))
}
