package aclexplain

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
)

var (
	// variable does not match $Default, a common group name, or the $ that ends the name of a machine account.
	variable = regexp.MustCompile(`\$[{(]|\{\{|\$[A-Z_][A-Z0-9_]+\b|\A(\$[a-z_]\w*|<[\w -]+>|%\w+%)\z`)
	// strayQuote matches a quote at the start, or one at the end that closes none, is not escaped, and is no possessive as in O=Teachers'.
	strayQuote = regexp.MustCompile(`\A['\x60‘’"“”„]|\A[^"“”„]*[^"“”„\\]["“”]\z|\A([^'‘’=]*|[^'‘’]*[^'‘’s])['‘’]\z`)
	valueList  = regexp.MustCompile(`(\A|[,; ])User:|\A[^=\\]*[,;][^=]*\z`)
)

// mistyped returns why a name was plainly meant as something else, or "". The prefix goes before a corrected name.
func mistyped(prefix, name string) (why, instead string) {
	switch bare := strings.TrimFunc(name, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }); {
	case variable.MatchString(name):
		return "the name has a variable that was not expanded", "the variable's value"
	case strayQuote.MatchString(name):
		return "the quote is part of the name", prefix + strings.Trim(name, "'`‘’\"“”„")
	case strings.HasPrefix(name, "User:") && !valueList.MatchString(name[len("User:"):]):
		return "the name itself begins with User:, which Kafka does not remove", prefix + name[len("User:"):]
	case valueList.MatchString(name):
		return "Kafka takes all of this as one name, not as a list", "one ACL for each name"
	case bare != name:
		return "the spaces or invisible characters around the name are part of it", prefix + bare
	}
	return "", ""
}

// UnmatchedSuperUser is an entry of super.users that has no effect. Text and Instead are those of its finding.
type UnmatchedSuperUser struct{ Principal, Text, Instead string }

// UnmatchedSuperUsers returns the entries of super.users that are mistyped, or that no client can be.
func UnmatchedSuperUsers(s *aclsource.Setup) []UnmatchedSuperUser {
	var all []UnmatchedSuperUser
	for _, who := range slices.Sorted(maps.Keys(s.SuperUsers)) {
		kind, name, _ := acl.SplitPrincipal(who)
		why, _ := mistyped("", name)
		if kind != "User" && strings.HasSuffix(kind, "User") {
			why = "the characters before User are part of its type"
		}
		instead := "User:name entries between semicolons, without quotes (in Strimzi, names without User:)"
		if why == "" && s.Config.ListenersSet {
			why, instead = impossibleFor(s.Config.ForClient(who), who, true)
		}
		if why != "" {
			all = append(all, UnmatchedSuperUser{
				Principal: who, Text: fmt.Sprintf("has %q, which matches no client: %s", who, why),
				Instead: cmp.Or(instead, "the principal that the client gets on its listener"),
			})
		}
	}
	return all
}

// namesAndGroups reports mistyped names of resources other than topics, whose names package audit checks. It remarks once on each
// principal that may read a topic but no group.
func (l *linter) namesAndGroups() {
	done := map[string]bool{}
	for i, b := range l.ACLs {
		if b.Type == acl.Topic {
			continue
		}
		prefix := ""
		if b.Type == acl.User && strings.HasPrefix(b.Name, "User:") { // such a resource is named by a principal
			prefix = "User:"
		}
		if why, instead := mistyped("name "+prefix, b.Name[len(prefix):]); why != "" {
			l.ofACL(audit.NamePattern, i, why, instead)
		}
		if b.Type == acl.Group && b.Permission == acl.Allow && (b.Operation == acl.Read || b.Operation == acl.All) {
			done[b.Principal] = true
		}
	}
	if l.AllowEveryone || done[acl.Everybody] {
		return
	}
	done[acl.Everybody] = len(done) > 0 // those who have a group can use it
	for i, b := range l.ACLs {
		if _, super := l.SuperUsers[b.Principal]; b.Type == acl.Topic && b.Permission == acl.Allow && b.Operation == acl.Read && !super && !done[b.Principal] {
			done[b.Principal] = true
			l.ofACL(NoGroup, i, "no ACL gives it READ on a group, which a consumer needs (unless "+aclsource.AllowEveryoneKey+" is true)", "also allow READ on its group")
		}
	}
}
