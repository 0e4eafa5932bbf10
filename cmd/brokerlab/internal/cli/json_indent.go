package cli

import (
	"bytes"
	"encoding/json"
	"io"
)

// PrintJSONRows prints what [PrintJSON] would if the first list of document, which must be empty, held the converted rows.
// It keeps only one row's JSON in memory.
func PrintJSONRows[R, T any](w io.Writer, document any, rows []R, convert func(R) T) error {
	if len(rows) == 0 {
		return PrintJSON(w, document)
	}
	frame, err := json.Marshal(document)
	if err != nil {
		return err
	}
	list := bytes.Index(frame, []byte("[]")) + 1
	in, row := newIndenter(w), new(bytes.Buffer)
	encoder, before := json.NewEncoder(row), frame[:list]
	for _, r := range rows {
		row.Reset()
		row.Write(before)
		if failed := encoder.Encode(convert(r)); failed != nil {
			return failed
		}
		if failed := in.add(bytes.TrimSpace(row.Bytes()), 64<<10); failed != nil {
			return failed
		}
		before = []byte(",")
	}
	_, err = in.Write(append(frame[list:], '\n'))
	return err
}

// indenter indents a document of a [json.Encoder] by two spaces, as SetIndent does. SetIndent validates the document again, which
// takes three times as long as encoding it.
type indenter struct {
	w            io.Writer
	out, newline []byte
}

func newIndenter(w io.Writer) *indenter { return &indenter{w: JSONWriter{w}, newline: []byte("\n")} }

func (in *indenter) Write(doc []byte) (int, error) { return len(doc), in.add(doc, 0) }

// add indents a part of a document that ends after a value, and writes the output so far if it has at least that many bytes.
func (in *indenter) add(doc []byte, least int) error {
	out, newline := in.out, in.newline
	for i := 0; i < len(doc); i++ {
		switch c := doc[i]; {
		case c == '"':
			end := closingQuote(doc, i)
			out, i = append(out, doc[i:end+1]...), end
		case (c == '{' || c == '[') && (doc[i+1] == '}' || doc[i+1] == ']'):
			out, i = append(out, c, doc[i+1]), i+1
		case c == '{' || c == '[':
			newline = append(newline, "  "...)
			out = append(append(out, c), newline...)
		case c == '}' || c == ']':
			newline = newline[:len(newline)-2]
			out = append(append(out, newline...), c)
		case c == ',':
			out = append(append(out, c), newline...)
		case c == ':':
			out = append(out, ": "...)
		default:
			out = append(out, c)
		}
	}
	if in.out, in.newline = out, newline; len(out) < least {
		return nil
	}
	in.out = out[:0]
	_, err := in.w.Write(out)
	return err
}

// closingQuote returns the end of the string that begins at doc[i].
func closingQuote(doc []byte, i int) int {
	for i++; doc[i] != '"'; i++ {
		if doc[i] == '\\' {
			i++
		}
	}
	return i
}
