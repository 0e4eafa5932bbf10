package aclfile

import (
	"strings"

	"github.com/brokerlab/brokerlab/internal/texttable"
)

// table reads a CSV file or a terminal table by the names of its columns.
func (p *reading) table(text string) {
	t := texttable.Find(text, isColumn)
	if t == nil {
		p.problem(1, "has no header such as %s", strings.Join(ksmColumns(), ","))
		return
	}
	for i, line := range t.Above {
		p.title(i+1, strings.TrimSpace(line))
	}
	r := &columnReader{reading: p}
	c := r.columns(t.Header.Line, t.Header.Cells)
	if c == nil {
		return
	}
	for row, err := range t.Rows() {
		switch {
		case p.stopped():
			return
		case err != nil:
			p.refuse(row.Line, "%v", err)
		case p.checkCells(row, c):
			r.record(row.Line, c, row.Cells)
		}
	}
	r.finish()
}

// title skips a line above the header, unless it says that the table is not a whole list of ACLs.
func (p *reading) title(line int, text string) {
	switch {
	case strings.Trim(text, "-=+,;|\t─━═┌┬┐╭╮┏┳┓╔╦╤╗") == "", strings.HasPrefix(text, "sep="), p.skipNoise(line, text):
	case hasACL(text) || failure.MatchString(text):
		p.refuse(line, "the line above the header may be an ACL, an error or a deletion: %q. If it is none of these, delete it", shorten(text))
	default:
		p.skip(line)
	}
}

// checkCells refuses a row with an empty cell. It trims a row that was typed with spaces around its separators.
func (p *reading) checkCells(row texttable.Row, c *columns) bool {
	padded := false
	for which := range hostColumn + 1 {
		cell := c.cell(row.Cells, which, "-")
		text := strings.TrimSpace(cell)
		if text == "" {
			p.refuse(row.Line, "the %s is empty: fill in every cell. If a terminal wrapped the row, save the output to a file or as JSON", columnNames[which].title)
			return false
		}
		padded = padded || text != cell && which >= typeColumn && which <= operationColumn
	}
	for _, which := range []column{nameColumn, principalColumn, hostColumn} {
		switch cell := c.cell(row.Cells, which, ""); {
		case cell == strings.TrimSpace(cell):
		case padded:
			row.Cells[c.at[which]] = strings.TrimSpace(cell)
		case p.once("spaces"):
			p.warn(row.Line, "the spaces in %q are read as part of the value", shorten(cell))
		}
	}
	if principal := c.cell(row.Cells, principalColumn, ""); strings.HasPrefix(principal, "#") && p.once("comment") {
		p.warn(row.Line, "the format has no comments: %q is read as a principal", shorten(principal))
	}
	return true
}
