package texttable

import (
	"errors"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const saveAgain = "save the output to a file or as JSON, instead of copying it from a terminal"

var (
	errColumns = errors.New("the line does not fit the columns of the header. If it is not a row, delete it. If it is wrapped or cut off, " + saveAgain)
	// rowCount matches the footer of SQL clients.
	rowCount = regexp.MustCompile(`^\((\d+) rows?\)$|^(\d+) rows? in set`)
)

// isBorder reports whether a line is blank or only draws a rule.
func isBorder(line string) bool {
	return !strings.ContainsFunc(line, func(r rune) bool { return !strings.ContainsRune(" \t-=+|:", r) && (r < '─' || r > '╿') })
}

// terminalRows yields the lines below the header, split by a layout.
func terminalRows(t *Table, split func(line string) []string) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		number, rows := t.Header.Line, 0
		for line := range strings.Lines(t.below) {
			number++
			if line = strings.TrimRight(line, " \t\n"); isBorder(line) {
				continue
			}
			var err error
			row := Row{Line: number}
			switch m := rowCount.FindStringSubmatch(line); {
			case m == nil:
				rows++
				row.Cells = split(line)
				err = t.checkWhole(row.Cells)
			case m[1]+m[2] == strconv.Itoa(rows):
				continue
			default:
				err = fmt.Errorf("the footer counts %s rows, but the table has %d: %s", m[1]+m[2], rows, saveAgain)
			}
			if !yield(row, err) {
				return
			}
		}
	}
}

// checkWhole refuses a row that does not fit the header or has a shortened cell.
func (t *Table) checkWhole(cells []string) error {
	if len(cells) != len(t.Header.Cells) {
		return errColumns
	}
	for i, cell := range cells {
		if (strings.Contains(cell, "…") || strings.Contains(cell, "...")) && t.known(Key(t.Header.Cells[i])) {
			return fmt.Errorf("the cell %.100q looks truncated: %s", cell, saveAgain)
		}
	}
	return nil
}

// aligned is columns that spaces align, with at least gap spaces between them.
type aligned struct {
	gap    int
	starts []int // of the header's columns, in characters
}

var wideGap = regexp.MustCompile(`\s*\t\s*|\s{2,}`)

func newAligned(header string, gap int) aligned {
	a, at := aligned{gap: gap}, 0
	for _, name := range a.cells(header) {
		at += strings.Index(header[at:], name)
		a.starts = append(a.starts, utf8.RuneCountInString(header[:at]))
		at += len(name)
	}
	return a
}

func (a aligned) cells(line string) []string {
	if a.gap == 1 {
		return strings.Fields(line)
	}
	return wideGap.Split(strings.TrimSpace(line), -1)
}

func (a aligned) rows(t *Table) iter.Seq2[Row, error] {
	width := len(t.Header.Cells)
	allKnown := t.countKnown(t.Header.Cells) == width
	return terminalRows(t, func(line string) []string {
		if cells := a.byPosition([]rune(line)); cells != nil {
			return cells
		}
		// The row is out of line. Its gaps decide, unless a part of a name could end up in a column that nobody checks.
		switch cells := a.cells(line); {
		case !allKnown:
		case len(cells) == width:
			return cells
		case len(cells) == width-1 && a.gap > 1:
			return append(cells, "")
		}
		return nil
	})
}

// byPosition cuts a line where the header's columns start, so cells may contain spaces. It returns nil if the line is out of line.
func (a aligned) byPosition(line []rune) []string {
	cells, end := make([]string, len(a.starts)), len(line)
	for i, start := range slices.Backward(a.starts) {
		if start >= len(line) {
			continue
		}
		cell := string(line[start:end])
		cells[i], end = strings.TrimSpace(cell), start
		if !strings.HasPrefix(cell, cells[i]) || !isBlank(string(line[max(start-a.gap, 0):start])) {
			return nil
		}
	}
	if !isBlank(string(line[:end])) {
		return nil
	}
	return cells
}

// boxed is columns between bars.
type boxed struct {
	bar         string
	left, right bool  // bars at the edges
	positions   []int // of the header's bars, in characters
}

// barNormalizer replaces the vertical lines of other box styles with "│", and non-breaking spaces with ordinary spaces.
var barNormalizer = strings.NewReplacer("┃", "│", "║", "│", "┆", "│", "\u00a0", " ") //nolint:gochecknoglobals // a constant table

func newBoxed(header string) (boxed, bool) {
	header = barNormalizer.Replace(header)
	b, text := boxed{bar: "|"}, strings.TrimSpace(header)
	if strings.Contains(header, "│") {
		b.bar = "│"
	}
	b.left, b.right = strings.HasPrefix(text, b.bar), strings.HasSuffix(text, b.bar)
	for i, r := range []rune(header) {
		if string(r) == b.bar {
			b.positions = append(b.positions, i)
		}
	}
	return b, b.left && b.right || b.bar != "|" || strings.Contains(text, " | ")
}

func (b boxed) cells(line string) []string {
	return b.inner(strings.Split(barNormalizer.Replace(line), b.bar))
}

// inner removes what is outside of the edge bars. It returns nil if an edge is missing.
func (b boxed) inner(cells []string) []string {
	if b.left {
		if !isBlank(cells[0]) {
			return nil
		}
		cells = cells[1:]
	}
	if b.right {
		if len(cells) == 0 || !isBlank(cells[len(cells)-1]) {
			return nil
		}
		cells = cells[:len(cells)-1]
	}
	for i, cell := range trimmed(cells) {
		cells[i] = withoutMarkdown(cell)
	}
	return cells
}

var markdownEscapes = strings.NewReplacer(`\*`, "*", `\_`, "_", `\|`, "|") //nolint:gochecknoglobals // a constant table

func withoutMarkdown(cell string) string {
	for _, mark := range []string{"**", "`"} {
		if len(cell) > 2*len(mark) && strings.HasPrefix(cell, mark) && strings.HasSuffix(cell, mark) {
			cell = cell[len(mark) : len(cell)-len(mark)]
		}
	}
	if strings.Contains(cell, `\`) {
		return markdownEscapes.Replace(cell)
	}
	return cell
}

// byPosition cuts a line at the header's bars, so cells may contain bars. It returns nil if the line is out of line.
func (b boxed) byPosition(line []rune) []string {
	cells, from := []string{}, 0
	for _, at := range b.positions {
		if at >= len(line) || string(line[at]) != b.bar {
			return nil
		}
		cells, from = append(cells, string(line[from:at])), at+1
	}
	if last := string(line[from:]); !strings.Contains(last, b.bar) { // else it may be two rows on one line
		return b.inner(append(cells, last))
	}
	return nil
}

func (b boxed) rows(t *Table) iter.Seq2[Row, error] {
	rows := terminalRows(t, func(line string) []string {
		if cells := b.cells(line); len(cells) == len(t.Header.Cells) {
			return cells
		}
		return b.byPosition([]rune(barNormalizer.Replace(line)))
	})
	return func(yield func(Row, error) bool) {
		last := t.Header.Line
		for row, err := range rows {
			if last = row.Line; !yield(row, err) {
				return
			}
		}
		if b.isOpen(t) {
			yield(Row{Line: last}, errors.New("the table has a top border but no bottom border, so it may be cut off: "+saveAgain))
		}
	}
}

// isOpen reports whether a table with a top border ends with a row.
func (b boxed) isOpen(t *Table) bool {
	if !b.left || len(t.Above) == 0 {
		return false
	}
	top, below := t.Above[len(t.Above)-1], strings.TrimSpace(t.below)
	last := below[strings.LastIndexByte(below, '\n')+1:]
	return !isBlank(top) && isBorder(top) && !isBorder(last) && !rowCount.MatchString(last)
}
