package aclfile

import (
	"encoding/csv"
	"fmt"
	"io"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// ksmColumns are those of kafka-security-manager.
func ksmColumns() []string {
	return []string{"KafkaPrincipal", "ResourceType", "PatternType", "ResourceName", "Operation", "PermissionType", "Host"}
}

func ksmFields(b acl.Binding) []string {
	return []string{b.Principal, camel(b.Type.String()), b.Kind.String(), b.Name, camel(b.Operation.String()), camel(b.Permission.String()), b.Host}
}

// formulaWarnings tells of cells that a spreadsheet would evaluate. They are not escaped, because a program reads the file.
func formulaWarnings(rules []acl.Binding) []string {
	var cells []string
	for _, b := range rules {
		for _, cell := range []string{b.Principal, b.Name, b.Host} {
			if strings.IndexAny(strings.TrimSpace(cell), "=+-@") == 0 {
				cells = append(cells, cell)
			}
		}
	}
	if len(cells) == 0 {
		return nil
	}
	which := fmt.Sprintf("the cell %q", shorten(cells[0]))
	if len(cells) > 1 {
		which += fmt.Sprintf(" (and %d more)", len(cells)-1)
	}
	return []string{"a spreadsheet takes " + which + " for a formula: import the file as text instead of opening it"}
}

func writeKSM(w io.Writer, rules []acl.Binding) error {
	out := csv.NewWriter(w)
	_ = out.Write(ksmColumns()) // Error has it
	for _, b := range rules {
		_ = out.Write(ksmFields(b))
	}
	out.Flush()
	return out.Error()
}
