package aclfile

import (
	"encoding/csv"
	"fmt"
	"io"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// ksmColumns returns the CSV header of kafka-security-manager.
func ksmColumns() []string {
	return []string{
		"KafkaPrincipal", "ResourceType", "PatternType", "ResourceName", "Operation", "PermissionType", "Host",
	}
}

// ksmFields returns the CSV cells of an ACL, in the order of [ksmColumns].
func ksmFields(b acl.Binding) []string {
	return []string{
		b.Principal, camelCase(b.Type.String()), b.Kind.String(), b.Name, camelCase(b.Operation.String()),
		camelCase(b.Permission.String()), b.Host,
	}
}

// formulaWarnings returns a warning if a spreadsheet would evaluate any cell as a formula. Such cells are not escaped,
// because the file is meant for a program.
func formulaWarnings(acls []acl.Binding) []string {
	var cells []string
	for _, b := range acls {
		for _, cell := range []string{b.Principal, b.Name, b.Host} {
			startsLikeFormula := strings.IndexAny(strings.TrimSpace(cell), "=+-@") == 0
			if startsLikeFormula {
				cells = append(cells, cell)
			}
		}
	}
	if len(cells) == 0 {
		return nil
	}
	description := fmt.Sprintf("the cell %q", shorten(cells[0]))
	if len(cells) > 1 {
		description += fmt.Sprintf(" (and %d more)", len(cells)-1)
	}
	return []string{
		"a spreadsheet takes " + description + " for a formula: import the file as text instead of opening it",
	}
}

// writeKSM writes the CSV file of kafka-security-manager, with a header and one row per ACL.
func writeKSM(w io.Writer, acls []acl.Binding) error {
	out := csv.NewWriter(w)
	_ = out.Write(ksmColumns()) // out.Error returns any write error below
	for _, b := range acls {
		_ = out.Write(ksmFields(b))
	}
	out.Flush()
	return out.Error()
}
