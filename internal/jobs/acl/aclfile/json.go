package aclfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// jsonRow is one ACL in the format jsonl.
type jsonRow struct {
	ResourceType string `json:"resourceType"`
	Name         string `json:"name"`
	PatternType  string `json:"patternType"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    string `json:"operation"`
	Permission   string `json:"permissionType"`
}

// writeJSONLines writes each ACL as a JSON object on a line of its own.
func writeJSONLines(w io.Writer, acls []acl.Binding) error {
	out := bufio.NewWriter(w)
	for _, b := range acls {
		r := jsonRow{
			b.Type.String(), b.Name, b.Kind.String(), b.Principal, b.Host, b.Operation.String(), b.Permission.String(),
		}
		if err := writeJSON(out, r, ""); err != nil {
			return err
		}
	}
	return out.Flush()
}

// writeJSON writes v as a JSON document, followed by a newline. It escapes terminal control characters with
// [EscapeJSON].
func writeJSON(w io.Writer, v any, indent string) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(EscapeJSON(b.Bytes()))
	return err
}

// EscapeJSON replaces DEL and the non-printable characters beyond ASCII in a JSON document with \u escapes.
// encoding/json leaves most of them unescaped, although they include control characters that a terminal interprets. In
// valid JSON they occur only inside strings, so the document keeps its meaning.
func EscapeJSON(doc []byte) []byte {
	needsEscape := func(r rune) bool { return r >= 0x7f && !unicode.IsPrint(r) }
	firstHighByte := slices.IndexFunc(doc, func(b byte) bool { return b >= 0x7f })
	if firstHighByte < 0 || !bytes.ContainsFunc(doc[firstHighByte:], needsEscape) {
		return doc
	}
	var out []byte
	for _, r := range string(doc) {
		if !needsEscape(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.Encode([]rune{r}) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

// syntaxError reports invalid JSON, a repeated key or a value of the wrong kind, at a byte offset in the file.
type syntaxError struct {
	offset int
	err    error
}

func (e *syntaxError) Error() string { return e.err.Error() }

func (e *syntaxError) Unwrap() error { return e.err }

// newSyntaxError returns the first mistake of a text that a JSON decoder has refused. The start parameter is the offset
// of the text in the file.
func newSyntaxError(text []byte, start int, refusal error) *syntaxError {
	offset, err := textfile.JSONMistake(text, refusal)
	return &syntaxError{start + offset, err}
}

// forEachElement calls visit with each element of the JSON array in text, and with the element's offset in the file.
// The start parameter is the offset of the array in the file.
func forEachElement(text []byte, start int, visit func([]byte, int)) *syntaxError {
	return forEachChild(text, start, '[', func(_ string, part []byte, offset int) { visit(part, offset) })
}

// forEachMember calls visit with the key, the value and the value's offset in the file, for each member of the JSON
// object in text. The start parameter is the offset of the object in the file.
func forEachMember(text []byte, start int, visit func(string, []byte, int)) *syntaxError {
	return forEachChild(text, start, '{', visit)
}

// forEachChild implements [forEachElement] and [forEachMember]. The text must be a single JSON value that starts with
// the given opening bracket. For the elements of an array, the key passed to visit is "".
func forEachChild(text []byte, start int, opening jsontext.Kind, visit func(string, []byte, int)) *syntaxError {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(text), textfile.JSONOptions()) // it reads a Buffer in place
	token, err := decoder.ReadToken()
	if err != nil {
		return newSyntaxError(text, start, err)
	}
	if token.Kind() != opening {
		return &syntaxError{start, fmt.Errorf("want %v", opening)}
	}
	for decoder.PeekKind() != '}' && decoder.PeekKind() != ']' {
		key := ""
		if opening == '{' {
			if token, err = decoder.ReadToken(); err != nil {
				return newSyntaxError(text, start, err)
			}
			key = token.String()
		}
		var part jsontext.Value
		if part, err = decoder.ReadValue(); err != nil {
			return newSyntaxError(text, start, err)
		}
		partEnd := start + int(decoder.InputOffset())
		visit(key, part, partEnd-len(part))
	}
	// Read the closing bracket, which must be followed by the end of the text.
	if _, err = decoder.ReadToken(); err != nil {
		return newSyntaxError(text, start, err)
	}
	if _, err = decoder.ReadToken(); !errors.Is(err, io.EOF) {
		return newSyntaxError(text, start, err)
	}
	return nil
}
