package textfmt

import (
	"cmp"
	"io"
	"slices"
	"strings"
)

// TableWidth is the number of terminal columns that [PrintTable] fits a table into.
const TableWidth = 100

// AlignRight is the flag of [Columns] for tables of numbers.
const AlignRight = 1

// columnGap is the number of spaces between two columns.
const columnGap = 2

// PrintTable prints rows as a table. If it is wider than [TableWidth], the flexible columns are truncated, the widest first.
func PrintTable(w io.Writer, rows [][]string, flexible ...int) error {
	const least = 8
	widths := columnWidths(rows)
	over := columnGap*(len(widths)-1) - TableWidth
	for _, n := range widths {
		over += n
	}
	for ; over > 0 && len(flexible) > 0; over-- {
		widest := slices.MaxFunc(flexible, func(a, b int) int { return cmp.Compare(widths[a], widths[b]) })
		if widths[widest] <= least {
			break
		}
		widths[widest]--
	}
	var text strings.Builder
	writeRows(&text, rows, widths, false)
	_, err := io.WriteString(w, text.String())
	return err
}

// Columns appends rows to text as a table, and truncates nothing. flags is 0 or [AlignRight].
func Columns(text *strings.Builder, rows [][]string, flags uint) {
	writeRows(text, rows, columnWidths(rows), flags == AlignRight)
}

// columnWidths returns the display width of the widest cell of each column.
func columnWidths(rows [][]string) []int {
	var widths []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], Width(cell))
		}
	}
	return widths
}

func writeRows(text *strings.Builder, rows [][]string, widths []int, right bool) {
	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			width := Width(cell)
			if width > widths[i] {
				cell = Truncate(cell, widths[i])
				width = Width(cell)
			}
			padding := strings.Repeat(" ", widths[i]+columnGap-width)
			if right {
				line.WriteString(padding + cell)
			} else {
				line.WriteString(cell + padding)
			}
		}
		text.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
}

// AtMost marks a cell whose count is an upper bound. A count of 0 is exact, and any other text is left alone.
func AtMost(cell string) string {
	if cell == "" || cell[0] < '1' || cell[0] > '9' {
		return cell
	}
	return "≤" + cell
}
