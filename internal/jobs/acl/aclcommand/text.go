package aclcommand

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/toolcommand"
)

// Text is the shell command that applies an action of kafka-acls, such as "--add", to an ACL. Print
// [toolcommand.Variables] with it.
func Text(action string, b acl.Binding) string {
	permission := strings.ToLower(b.Permission.String())
	operation := strings.ReplaceAll(b.Operation.String(), "_", "")
	resource := strings.NewReplacer("_", "-", "user", "user-principal").Replace(strings.ToLower(b.Type.String()))
	resource += " " + textfmt.ShellQuote(b.Name)
	if b.Kind == acl.Prefixed {
		resource += " --resource-pattern-type prefixed"
	}
	who := fmt.Sprintf("--%[1]s-principal %[2]s --%[1]s-host %[3]s",
		permission, textfmt.ShellQuote(b.Principal), textfmt.ShellQuote(b.Host))
	arguments := []string{action + " " + who, "--operation " + operation + " --" + resource}
	return toolcommand.Command{Tool: toolcommand.ACLs, Arguments: arguments}.Lines()
}
