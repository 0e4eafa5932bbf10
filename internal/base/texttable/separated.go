package texttable

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
)

// separated is CSV with any separator.
type separated struct {
	separator rune
	padded    bool // the header has spaces around its names, so spaces around cells are layout too
}

func newSeparated(header string, separator rune) separated {
	s := string(separator)
	return separated{separator, strings.Contains(header, s+" ") || strings.Contains(header, " "+s)}
}

func (s separated) reader(text string) *csv.Reader {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.FieldsPerRecord = s.separator, -1
	r.TrimLeadingSpace = s.padded && s.separator != '\t' // it would join empty cells between tabs
	return r
}

func (s separated) cells(line string) []string {
	cells, _ := s.reader(line).Read() // a line with a stray quote is a title
	for len(cells) > 0 && isBlank(cells[len(cells)-1]) {
		cells = cells[:len(cells)-1]
	}
	return trimmed(cells)
}

func (s separated) rows(t *Table) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		r := s.reader(t.below)
		for {
			cells, err := r.Read()
			if errors.Is(err, io.EOF) {
				return
			}
			if wrong, ok := errors.AsType[*csv.ParseError](err); ok { // the rows after a wrong quote cannot be trusted
				yield(Row{Line: t.Header.Line + wrong.StartLine}, fmt.Errorf("column %d: %w: check the quotes", wrong.Column, wrong.Err))
				return
			}
			if allBlank(cells) {
				continue
			}
			line, _ := r.FieldPos(0)
			cells, err = s.fit(t, cells)
			if err == nil && isNote(t, cells) {
				continue
			}
			if !yield(Row{t.Header.Line + line, cells}, err) {
				return
			}
		}
	}
}

func (s separated) fit(t *Table, cells []string) ([]string, error) {
	width := len(t.Header.Cells)
	if len(cells) < width || !allBlank(cells[width:]) {
		return nil, fmt.Errorf("has %d fields, the header has %d: give each row all columns, and quote values that contain %q", len(cells), width, s.separator)
	}
	cells = cells[:width]
	if s.padded {
		cells = trimmed(cells)
	}
	for i, cell := range cells {
		// A note may have several lines, but not a row that a stray quote enclosed.
		if strings.Contains(cell, "\n") && (t.known(Key(t.Header.Cells[i])) || strings.Count(cell, string(s.separator)) >= width-1) {
			return nil, errors.New("a field contains a line break: check the quotes")
		}
	}
	return cells, nil
}

// isNote reports whether a row has text only in columns that the caller does not read, and that text is not a pasted row.
func isNote(t *Table, cells []string) bool {
	for i, cell := range cells {
		if !isBlank(cell) && (t.known(Key(t.Header.Cells[i])) || strings.Count(cell, ",")+strings.Count(cell, ";")+strings.Count(cell, "\t") >= headerColumns) {
			return false
		}
	}
	return true
}
