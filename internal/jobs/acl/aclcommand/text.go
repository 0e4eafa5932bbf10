package aclcommand

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Text is the shell command that applies an action of kafka-acls, such as "--add", to an ACL.
func Text(action string, b acl.Binding) string {
	permission := strings.ToLower(b.Permission.String())
	operation := strings.ReplaceAll(b.Operation.String(), "_", "")
	resource := strings.NewReplacer("_", "-", "user", "user-principal").Replace(strings.ToLower(b.Type.String()))
	resource += " " + textfmt.ShellQuote(b.Name)
	if b.Kind == acl.Prefixed {
		resource += " --resource-pattern-type prefixed"
	}
	return fmt.Sprintf("kafka-acls.sh --bootstrap-server \"$BOOTSTRAP\" %s \\\n  --%s-principal %s --%s-host %s \\\n  --operation %s --%s",
		action, permission, textfmt.ShellQuote(b.Principal), permission, textfmt.ShellQuote(b.Host), operation, resource)
}
