package aclfile

import (
	"encoding/csv"
	"fmt"
	"io"
	"regexp"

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

// formulaStart matches what makes a spreadsheet run a cell. In many locales, a semicolon also starts a cell.
var formulaStart = regexp.MustCompile(`(^|;"*)[\s\pZ]*[=+@-]`)

// ksmLimitation returns the reason why the CSV file cannot have b, or "" if it can. A formula cannot be escaped, because
// kafka-security-manager would take the escape for a part of the name.
func ksmLimitation(b acl.Binding) string {
	for _, cell := range ksmFields(b) {
		if formulaStart.MatchString(cell) {
			return fmt.Sprintf("a spreadsheet would run the cell %q as a formula: use the format %s", shorten(cell), JSONLines)
		}
	}
	return ""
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
