package aclscript

import (
	"regexp"

	"mvdan.cc/sh/v3/syntax"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclcommand"
)

// An expansion such as ${CONFIG:+--command-config="$CONFIG"} is unknown, but it changes no ACL: it is that option or
// nothing. The commands that brokerlab prints have this form. It is read only if the script leaves the variable alone,
// because a comparison of logins would not see the script's value.
var (
	optionalCredentials      = regexp.MustCompile(`^\$\{\w+:?\+--command-config="(\$\w+)"\}$`)
	shownOptionalCredentials = regexp.MustCompile(`^\(--command-config (\$\w+), or nothing\)$`)
)

// describeOptionalCredentials returns the description of such an expansion, or "" for any other.
func (s *shell) describeOptionalCredentials(p *syntax.ParamExp) string {
	match := optionalCredentials.FindStringSubmatch(written(p))
	name := p.Param.Value
	if len(match) == 0 || match[1] != "$"+name || !s.isUntouched(name) {
		return ""
	}
	return "(--command-config " + match[1] + ", or nothing)"
}

// takeOptionalCredentials adds a word to args and returns true, if the whole word is such an expansion.
func takeOptionalCredentials(args aclcommand.Args, text string) bool {
	shown := show(text)
	match := shownOptionalCredentials.FindStringSubmatch(shown)
	if match == nil || text != Unknown(shown) {
		return false
	}
	args["command-config"] = append(args["command-config"], Unknown(match[1]))
	return true
}
