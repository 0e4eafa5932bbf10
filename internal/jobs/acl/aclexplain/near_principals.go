package aclexplain

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

var commonNameAttribute = regexp.MustCompile(`(?i)(?:^|[,+] *)CN *= *((?:\\.|[^,+])+)`)

// commonName returns the CN of a principal that is a certificate's subject, and otherwise its name, in lower case.
func commonName(who string) string {
	_, name, _ := acl.SplitPrincipal(who)
	if match := commonNameAttribute.FindStringSubmatch(name); match != nil {
		name = match[1]
	}
	return strings.ToLower(strings.TrimSpace(name))
}

// nearPrincipals returns a note for each principal that has the common name of a denied client, and would be allowed.
func (e *Explainer) nearPrincipals(q acl.Query) (notes []string) {
	const most = 3
	if e.byCommonName == nil {
		e.indexCommonNames()
	}
	client := q.Principal
	for _, q.Principal = range e.byCommonName[commonName(client)] {
		reason := e.own.Reason(q)
		if !reason.Allowed || len(notes) == most {
			continue
		}
		role := "an ACL allows"
		if reason.Rule == acl.SuperUser {
			role = "super.users has"
		}
		notes = append(notes, fmt.Sprintf("%s %s, but this client is %s: Kafka compares the whole principal", role, q.Principal, client))
	}
	return notes
}

func (e *Explainer) indexCommonNames() {
	principals := map[string]struct{}{}
	maps.Copy(principals, e.setup.SuperUsers)
	for _, b := range e.setup.ACLs {
		principals[b.Principal] = struct{}{}
	}
	e.byCommonName = map[string][]string{}
	for _, who := range slices.Sorted(maps.Keys(principals)) {
		name := commonName(who)
		e.byCommonName[name] = append(e.byCommonName[name], who)
	}
}
