package aclcommand

import (
	"errors"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/toolcommand"
)

// Text is the shell command that applies an action of kafka-acls, such as "--add", to an ACL. Print
// [toolcommand.Variables] with it.
func Text(action string, b acl.Binding) string { return batchOf(b).Text(action) }

// Text is the shell command that applies an action of kafka-acls, such as "--add", to the batch's ACLs. It always names
// the principals, hosts and operations: without a principal, --remove removes every ACL of a resource.
func (b Batch) Text(action string) string {
	who, what := b.options()
	arguments := slices.Concat(fillLines([]string{action}, who), fillLines(nil, what))
	return toolcommand.Command{Tool: toolcommand.ACLs, Arguments: arguments}.Lines()
}

// option is an option of kafka-acls, without its dashes, and one value.
type option struct{ name, value string }

// options returns the options that name the batch's clients, and those that name its operations and resources.
func (b Batch) options() (who, what []option) {
	permission := strings.ToLower(b.Permission.String())
	for _, principal := range b.Principals {
		who = append(who, option{permission + "-principal", principal})
	}
	for _, host := range b.Hosts {
		who = append(who, option{permission + "-host", host})
	}
	for _, op := range b.Operations {
		what = append(what, option{"operation", strings.ReplaceAll(op.String(), "_", "")})
	}
	for _, r := range b.Resources {
		name := strings.ReplaceAll(strings.ToLower(r.Type.String()), "_", "-")
		if r.Type == acl.User {
			name = "user-principal"
		}
		what = append(what, option{name, r.Name})
	}
	if b.Resources[0].Kind == acl.Prefixed {
		what = append(what, option{"resource-pattern-type", "prefixed"})
	}
	return who, what
}

// fillLines appends options to the last of some lines, and starts another line when one is full.
func fillLines(lines []string, options []option) []string {
	const width = textfmt.HelpWidth - len(`   \`) // the indentation and the continuation
	for _, o := range options {
		text := "--" + o.name + " " + textfmt.ShellQuote(o.value)
		if last := len(lines) - 1; last >= 0 && textfmt.Width(lines[last]+" "+text) <= width {
			lines[last] += " " + text
		} else {
			lines = append(lines, text)
		}
	}
	return lines
}

// CheckExpressible returns an error unless the command for an ACL adds or removes that ACL and no other.
func CheckExpressible(b acl.Binding) error {
	if values := b.Name + b.Principal + b.Host; textfmt.Printable(values) != values {
		return errors.New("a value has a character that is not printable")
	}
	if b.Type == acl.Cluster && b.Kind != acl.Literal {
		return errors.New("--cluster takes only the pattern type LITERAL")
	}
	args := Args{"bootstrap-server": nil, "add": nil}
	for _, o := range slices.Concat(batchOf(b).options()) {
		args[o.name] = append(args[o.name], o.value)
	}
	_, changes, err := args.Plan()
	if err != nil {
		return err
	}
	if len(changes) != 1 || !slices.Equal(changes[0].Entries, []acl.Binding{b}) {
		return errors.New("the tool would change another ACL, because it trims the spaces around a value")
	}
	return nil
}
