package cli

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// TableWidth is what a table takes of a terminal's columns at most: values are cut rather than lines broken.
const TableWidth = 100

// PrintTable prints rows, the first of which is the header, no wider than tableWidth: the values of the flexible columns
// are cut, the widest first.
func PrintTable(w io.Writer, rows [][]string, flexible ...int) error {
	const gap, least = 2, 8
	if len(rows) == 0 {
		return nil
	}
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	over := gap*(len(widths)-1) - TableWidth
	for _, n := range widths {
		over += n
	}
	for ; over > 0; over-- {
		widest := slices.MaxFunc(flexible, func(a, b int) int { return cmp.Compare(widths[a], widths[b]) })
		if widths[widest] <= least {
			break
		}
		widths[widest]--
	}
	var text strings.Builder
	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			if runes := []rune(cell); len(runes) > widths[i] {
				cell = string(runes[:widths[i]-1]) + "…"
			}
			line.WriteString(Pad(cell, widths[i]+gap))
		}
		text.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}
