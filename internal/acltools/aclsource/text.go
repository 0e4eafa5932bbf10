package aclsource

import (
	"fmt"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// Text is an ACL on one line, as every command prints it. Control characters are escaped.
func Text(b acl.Binding) string {
	return fmt.Sprintf("%s %s from %s: %s on %s", b.Permission, textfmt.Shown(b.Principal), textfmt.Shown(b.Host), b.Operation, patternText(b.Pattern))
}

// patternText is the resources of an ACL, as in [Text].
func patternText(p acl.Pattern) string {
	text := p.Type.String() + " " + textfmt.Shown(p.Name)
	if p.Kind == acl.Prefixed {
		text += "… (prefixed)"
	}
	return text
}

// Text is the ACL after its place.
func (e *Entry) Text() string { return Placed(e.File, e.Line, Text(e.Binding)) }

// Placed puts file:line before the [Text] of an ACL, unless line is 0.
func Placed(file string, line int, text string) string {
	if line == 0 {
		return text
	}
	return fmt.Sprintf("%s:%d: %s", textfmt.Shown(file), line, text)
}
