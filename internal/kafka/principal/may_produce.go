package principal

import (
	"regexp/syntax"
	"strconv"
	"strings"
)

// MayProduce reports whether the rules might map some certificate to name, which is a principal without "User:". False is
// certain. True is not, because a rule's pattern is not inverted.
func (rs *Rules) MayProduce(name string) bool {
	subject, err := Canonical(name)
	isDN := err == nil
	for _, r := range rs.List() {
		if r.Default {
			mapped, err := rs.Map(name)
			printable := subject == name || !isDN && strings.Contains(name, "=#") // Canonical reads only strings as #hex
			return printable && err == nil && mapped == name
		}
		switch {
		case r.Lower && name != strings.ToLower(name), r.Upper && name != strings.ToUpper(name):
		case !strings.ContainsAny(r.Replacement, `$\`) && !strings.Contains(strings.ToLower(name), strings.ToLower(r.Replacement)):
		case isDN && r.startsWithValue():
		default:
			return true
		}
	}
	return false
}

// startsWithValue reports whether every result of the rule starts with an attribute's value, as that of ^CN=([^,]*).*$/$1/ does.
// Such a result does not start with TYPE=, because Java escapes "=" in values.
func (r Rule) startsWithValue() bool {
	pattern, err := syntax.Parse(r.Pattern.String(), syntax.Perl)
	if err != nil || pattern.Op != syntax.OpConcat {
		return false
	}
	for i, group := range pattern.Sub[1:] {
		before := pattern.Sub[i]
		if group.Op != syntax.OpCapture || before.Op != syntax.OpLiteral || !strings.HasSuffix(string(before.Rune), "=") {
			continue
		}
		if r.Replacement == "$"+strconv.Itoa(group.Cap) || group.Name != "" && r.Replacement == "${"+group.Name+"}" {
			return true
		}
	}
	return false
}
