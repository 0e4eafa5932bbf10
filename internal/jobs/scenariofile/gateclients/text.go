package gateclients

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// printer writes one line of a scenario.
type printer func(format string, args ...any)

// Text returns the sections of a scenario for the applications, which end in a step that connects them. It leaves out
// the users that the scenario has already.
func (s *Set) Text(stepName string, existing []topology.User) string {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	s.writeTopics(line)
	s.writeUsers(line, existing)
	s.writeACLs(line)
	groups := s.writeClients(line)
	line("steps:")
	line("  - name: %s\n    connect: [%s]\n    until: {working: 100%%}", textfmt.YAMLQuote(stepName),
		strings.Join(groups, ", "))
	return text.String()
}

func (s *Set) writeTopics(line printer) {
	settings := "{}"
	if s.compacts() {
		settings = "{cleanup-policy: delete} # the made-up records have no key"
	}
	line("topics:")
	for _, a := range s.applications {
		line("  %s: %s", a.topic(), settings)
	}
}

func (s *Set) writeUsers(line printer, existing []topology.User) {
	var users []string
	for _, a := range s.applications {
		switch name := textfmt.YAMLQuote(a.user.Name); {
		case slices.ContainsFunc(existing, func(u topology.User) bool { return u.Name == a.user.Name }):
		case a.user.DN != "":
			users = append(users, fmt.Sprintf("%s: {dn: %s}", name, textfmt.YAMLQuote(a.user.DN)))
		case a.user.Name != "":
			users = append(users, name+": {}")
		}
	}
	if len(users) > 0 {
		slices.Sort(users)
		line("users:\n  %s", strings.Join(slices.Compact(users), "\n  "))
	}
}

// writeACLs writes none for a super user of the file, because they would hide the loss of that entry.
func (s *Set) writeACLs(line printer) {
	superUsers, _ := acl.ParseSuperUsers(s.config.SuperUsers) // validating the scenario reports the error
	needACLs := slices.DeleteFunc(slices.Clone(s.applications), func(a *application) bool {
		_, isSuperUser := superUsers[a.principal]
		return isSuperUser
	})
	if s.config.Authorizer == "" || len(needACLs) == 0 {
		return
	}
	line("acls:")
	for _, a := range needACLs {
		who := textfmt.YAMLQuote(a.principal)
		line(`  - {principal: %s, operation: WRITE, resource: "Topic:%s"}`, who, a.topic())
		line(`  - {principal: %s, operation: READ, resource: "Topic:%s"}`, who, a.topic())
		line(`  - {principal: %s, operation: READ, resource: "Group:%s-consumers"}`, who, a.name)
	}
}

// writeClients returns the names of the groups.
func (s *Set) writeClients(line printer) (groups []string) {
	line("clients:")
	for _, a := range s.applications {
		access := "listener: " + textfmt.YAMLQuote(a.listener) + ", protocol: " + a.protocol
		if a.mechanism != "" {
			access += ", mechanism: " + a.mechanism
		}
		if a.user.Name != "" {
			access += ", user: " + textfmt.YAMLQuote(a.user.Name)
		}
		if a.user.Password != "" { // in the groups, because it may differ between listeners
			access += ", password: " + textfmt.YAMLQuote(a.user.Password)
		}
		if a.from != "" {
			access += ", from: " + textfmt.YAMLQuote(a.from)
		}
		if a.to != "" {
			access += ", to: " + textfmt.YAMLQuote(a.to)
		}
		for i, role := range []string{"producer", "consumer"} {
			line("  %s: {count: 2, app: java-%s, topic: %s,\n    %s}", a.groups()[i], role, a.topic(), access)
		}
		groups = append(groups, a.groups()...)
	}
	return groups
}
