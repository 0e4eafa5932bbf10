package textfile

import (
	"bytes"
	"cmp"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"time"
)

// ErrJSONCutOff is the mistake of a text that ends before its JSON value does.
var ErrJSONCutOff = errors.New("the JSON is cut off: save it again")

// quotedEscape matches the part of a string that the decoder quotes in its error. It may belong to a password.
var quotedEscape = regexp.MustCompile(`(escape sequence|surrogate pair) .* in string`)

// JSONOptions returns the options for reading a user's file with encoding/json/v2. A repeated key is an error. All else
// is read as encoding/json writes and reads it: a field's name may have any case, and a duration is in nanoseconds.
func JSONOptions() json.Options {
	return json.JoinOptions(
		jsonv1.DefaultOptionsV1(), jsontext.AllowDuplicateNames(false), jsonv1.ReportErrorsWithLegacySemantics(false))
}

// JSONMistake words the error with which a decoder has refused a text as one JSON value, and returns the offset of the
// byte that has the mistake. The decoder's own words name Go types, and may quote a password.
func JSONMistake(text []byte, refusal error) (offset int, mistake error) {
	if e, ok := errors.AsType[*jsontext.SyntacticError](refusal); ok && errors.Is(e, jsontext.ErrDuplicateName) {
		return int(e.ByteOffset), fmt.Errorf("the key %.40q is repeated", e.JSONPointer.LastToken())
	}
	e, ok := errors.AsType[*json.SemanticError](refusal)
	switch {
	case !ok:
		return syntaxMistake(text)
	case errors.Is(e, json.ErrUnknownName):
		return int(e.ByteOffset), fmt.Errorf("unknown field %.40q", e.JSONPointer.LastToken())
	}
	return int(e.ByteOffset), fmt.Errorf("%s has an invalid value (%s)", lastKey(e.JSONPointer), describeValue(e))
}

// lastKey names the innermost field of a path, which also has the indexes of arrays.
func lastKey(path jsontext.Pointer) string {
	name := "the entry"
	for token := range path.Tokens() {
		if strings.Trim(token, "0123456789") != "" {
			name = fmt.Sprintf("%.40q", token)
		}
	}
	return name
}

// describeValue returns the kind of a refused value. It shows only a number that is out of range.
func describeValue(e *json.SemanticError) string {
	kinds := map[jsontext.Kind]string{'"': "string", '0': "number", '{': "object", '[': "array", 't': "boolean", 'f': "boolean"}
	kind := cmp.Or(kinds[e.JSONKind], "wrong type")
	switch {
	case e.GoType != nil && e.GoType.Kind() == reflect.String:
		return kind + " instead of a string"
	case e.GoType == reflect.TypeFor[time.Time]():
		return kind + " instead of a time such as 2026-01-02T15:04:05Z"
	case e.JSONKind == '0' && len(e.JSONValue) > 0:
		return fmt.Sprintf("%s %.40s", kind, e.JSONValue)
	}
	return kind
}

// syntaxMistake finds the first mistake again, because a decoder's errors and offsets depend on which of its methods met it.
func syntaxMistake(text []byte) (offset int, mistake error) {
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

// LineCounter is [LineAt] for many offsets. It continues from the previous one, so it is fastest if they ascend.
type LineCounter struct {
	Text []byte

	offset, newlines int
}

// LineAt returns the number of the line that contains an offset, counting from 1.
func (l *LineCounter) LineAt(offset int) int {
	offset = min(offset, len(l.Text))
	if offset < l.offset {
		l.offset, l.newlines = 0, 0
	}
	l.newlines += bytes.Count(l.Text[l.offset:offset], []byte("\n"))
	l.offset = offset
	return l.newlines + 1
}
