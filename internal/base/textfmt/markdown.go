package textfmt

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	// plainWord matches a word of prose or a number, with the punctuation around it. GitHub gives neither a meaning.
	plainWord = regexp.MustCompile(`^[("]*(\pL+(['-]\pL+)*|\d+([.,]\d+)*)[)",.;:]*$`)
	notLetter = regexp.MustCompile(`[^\pL\d ]`)
)

// MarkdownCode formats s as inline code in GitHub Markdown, so that its text cannot become a mention, a link or
// formatting. The result is also valid in a table cell.
func MarkdownCode(s string) string {
	s = Printable(s)
	if !strings.ContainsAny(s, "`|") && s == strings.TrimSpace(s) {
		return "`" + s + "`"
	}
	// Renderers disagree on backslashes before a pipe in a code span, so use an HTML element with character references
	// instead.
	toReference := func(c string) string {
		return fmt.Sprintf("&#%d;", []rune(c)[0]) //nolint:gocritic // c is one rune
	}
	return "<code>" + notLetter.ReplaceAllStringFunc(s, toReference) + "</code>"
}

// MarkdownText returns a sentence that may contain users' text as one line of GitHub Markdown. Each word that is not plain prose becomes
// [MarkdownCode]. It is valid in a table cell.
func MarkdownText(s string) string {
	words := strings.Split(s, " ")
	for i, word := range words {
		if value := cmp.Or(strings.TrimRight(word, ",.;:"), word); word != "" && !plainWord.MatchString(word) {
			words[i] = MarkdownCode(value) + word[len(value):]
		}
	}
	return strings.Join(words, " ")
}

// MarkdownTable returns rows, of which the first is the header, as a table that ends with a blank line. Cells are plain text: the code
// columns go through [MarkdownCode] and the others through [MarkdownText]. The table has at most maxRows rows below the header and
// maxBytes bytes. A line after it counts the rows that were left out.
func MarkdownTable(rows [][]string, maxRows, maxBytes int, code ...int) string {
	const cellWidth = 600
	var table strings.Builder
	table.WriteString("| " + strings.Join(rows[0], " | ") + " |\n" + strings.Repeat("|---", len(rows[0])) + "|\n")
	for n, row := range rows[1:] {
		cells := make([]string, len(row))
		for i, cell := range row {
			escape := MarkdownText
			if cell != "" && slices.Contains(code, i) {
				escape = MarkdownCode
			}
			cells[i] = escape(Truncate(cell, cellWidth))
		}
		line, more := "| "+strings.Join(cells, " | ")+" |", fmt.Sprintf("\n%d more not shown.\n\n", len(rows)-1-n)
		if n == maxRows || table.Len()+len(line)+1+len(more) > maxBytes {
			return table.String() + more
		}
		table.WriteString(line + "\n")
	}
	return table.String() + "\n"
}
