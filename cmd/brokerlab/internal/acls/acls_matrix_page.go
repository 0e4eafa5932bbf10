package acls

import (
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// printMatrixPage writes the matrix as an HTML page. An entry is one row, so that a search never shows only a part of it.
func printMatrixPage(out io.Writer, m *matrixReport, from string, warnings []string) error {
	table := report.Table{Columns: []string{"Principal", "Resource", "Allowed"}}
	versions := slices.ContainsFunc(m.Entries, func(e audit.Entry) bool { return e.Differs })
	if versions {
		table.Columns = append(table.Columns, "Allowed before Kafka 4.4")
	}
	for i := range m.Entries {
		e := &m.Entries[i]
		row := []string{principalText(e.Principal), resourcesText(e.Resources), grantLines(e.Grants)}
		if e.Differs {
			row = append(row, grantLines(e.Before44))
		} else if versions {
			row = append(row, "the same")
		}
		table.Rows = append(table.Rows, row)
	}
	page := report.Page{Title: "ACL matrix", Lead: []string{"ACLs of " + from}}
	if len(warnings) > 0 {
		page.Sections = append(page.Sections, report.Section{Name: "Warnings", Text: warnings})
	}
	page.Sections = append(page.Sections, report.Section{
		Name: "Permissions", Text: m.Notes(), Tables: []report.Table{table},
		Search: &report.Search{
			Label: "Show entries that contain",
			Note:  `Hidden entries still apply: a prefix, an exception to it, or "anybody else" may cover the name that you look for.`,
		},
	})
	html, err := page.HTML()
	if err == nil {
		_, err = out.Write(html)
	}
	return err
}

// grantLines has a line for each set of operations, with all of its addresses.
func grantLines(grants []audit.Grant) string {
	if len(grants) == 0 {
		return "nothing"
	}
	lines := make([]string, len(grants))
	for i, g := range grants {
		lines[i] = strings.Join(operationNames(g.Allowed), ", ") + " from " + strings.Join(rangeTexts(g.Ranges), ", ")
	}
	return strings.Join(lines, "\n")
}
