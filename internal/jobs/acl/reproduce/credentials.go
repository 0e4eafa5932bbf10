package reproduce

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// identity is a principal, and the credential and listener that give a client this principal.
type identity struct {
	principal.Credential

	principal string
	listener  string
}

// findIdentity finds a credential and a listener for a principal. It prefers a password on a SASL listener, and
// otherwise uses a certificate that the listener's mapping rules map to the name. If the name is a distinguished name,
// only a certificate is considered, unless a custom principal builder may give it and no listener has the protocol SSL.
// If there is no credential, the gap explains why.
func (p *policy) findIdentity(listeners []principal.Listener, name string) (identity, *Gap) {
	kind, user, _ := acl.SplitPrincipal(name)
	if kind != "User" {
		return identity{}, unobservable("every client of a lab has a principal of type User; only a custom principal builder or authorizer matches other types")
	}
	if name == principal.Anonymous {
		if i := slices.IndexFunc(listeners, principal.Listener.AdmitsAnonymous); i >= 0 {
			return identity{principal: name, listener: listeners[i].Name}, nil
		}
		return identity{}, unmatchable("no listener admits anonymous clients")
	}
	canonicalSubject, err := principal.Canonical(user)
	hasSSL := slices.ContainsFunc(listeners, func(l principal.Listener) bool { return l.Protocol == "SSL" })
	needsCertificate := err == nil && (hasSSL || !p.hasCustomBuilder)
	for _, l := range listeners {
		if l.SASL() && !needsCertificate && canLogIn(l, user) {
			return identity{principal.Credential{User: user}, name, l.Name}, nil
		}
	}
	for _, l := range listeners {
		if !l.UsesCertificate() {
			continue
		}
		if subject := l.Rules.SubjectFor(user); subject != "" {
			return identity{principal.Credential{Subject: subject}, name, l.Name}, nil
		}
	}
	return identity{}, explainNoIdentity(listeners, user, canonicalSubject)
}

// explainNoIdentity explains why no client can authenticate with the given user name. canonicalSubject is that name as
// Kafka prints a certificate subject, or "" if it is not a subject.
func explainNoIdentity(listeners []principal.Listener, user, canonicalSubject string) *Gap {
	usesCertificates := slices.ContainsFunc(listeners, principal.Listener.UsesCertificate)
	switch {
	case canonicalSubject == "" && slices.ContainsFunc(listeners, principal.Listener.SASL):
		return unobservable("no SASL mechanism of the lab accepts this user name")
	case !usesCertificates && canonicalSubject != "":
		return unmatchable("the principal is a certificate subject, and no SSL listener asks for client certificates (ssl.client.auth)")
	case !usesCertificates:
		return unmatchable("no listener authenticates its clients: every client is " + principal.Anonymous)
	case canonicalSubject != "" && canonicalSubject != user:
		return unmatchable("no certificate has this name: Kafka prints such a subject as " + canonicalSubject)
	}
	hasCustomRules := func(l principal.Listener) bool { return l.UsesCertificate() && l.Rules.String() != "DEFAULT" }
	if !slices.ContainsFunc(listeners, hasCustomRules) {
		return unmatchable("with the mapping rule DEFAULT a principal is a whole certificate subject, such as User:CN=name")
	}
	for _, l := range listeners {
		if !l.UsesCertificate() || canonicalSubject == "" {
			continue
		}
		if got, err := l.Principal(principal.Credential{Subject: canonicalSubject}); err == nil {
			return unmatchable(fmt.Sprintf("ssl.principal.mapping.rules of listener %s map this subject to %s",
				l.Name, got))
		}
	}
	return unobservable("found no certificate subject that ssl.principal.mapping.rules map to this name")
}

// canLogIn reports whether a SASL listener of the lab can authenticate a user name. Kafka's SCRAM takes only ASCII
// names.
func canLogIn(l principal.Listener, user string) bool {
	ascii := !strings.ContainsFunc(user, func(r rune) bool { return r >= utf8.RuneSelf })
	return topology.ValidLogin(user) && (ascii || slices.Contains(l.LabMechanisms(), "PLAIN"))
}

// unknownIdentity returns an identity that can authenticate on the listener, with a principal that is not among
// takenPrincipals. It tries the names "stranger", "stranger2" and so on, and returns false if none works.
func unknownIdentity(l principal.Listener, takenPrincipals map[string]bool) (identity, bool) {
	const tries = 100
	for i := 1; i <= tries; i++ {
		userName := "stranger"
		if i > 1 {
			userName += strconv.Itoa(i)
		}
		if l.SASL() && !takenPrincipals["User:"+userName] {
			return identity{principal.Credential{User: userName}, "User:" + userName, l.Name}, true
		}
		if !l.UsesCertificate() {
			continue
		}
		for subject := range l.Rules.SampleSubjects(userName) {
			c := principal.Credential{Subject: subject}
			if name, err := l.Principal(c); err == nil && !takenPrincipals[name] && name != acl.Everybody {
				return identity{c, name, l.Name}, true
			}
		}
	}
	return identity{}, false
}

// labUsers returns the lab's admin user, and a user for each distinct credential.
func labUsers(identities []identity) []topology.User {
	users := []topology.User{{Name: adminUser}}
	takenNames := map[string]bool{adminUser: true}
	anonymous := principal.Credential{} // needs no user
	hasUser := map[principal.Credential]bool{anonymous: true, {User: adminUser}: true}
	// First add the users whose SASL name is also a valid lab user name, so that no generated name takes one of those
	// names.
	for _, id := range identities {
		if !hasUser[id.Credential] && topology.ValidUserName(id.User) {
			hasUser[id.Credential] = true
			takenNames[id.User] = true
			users = append(users, topology.User{Name: id.User})
		}
	}
	collisions := map[string]int{}
	for _, id := range identities {
		if hasUser[id.Credential] {
			continue
		}
		base := baseUserName(id)
		name := base
		for takenNames[name] {
			collisions[base]++
			name = fmt.Sprintf("%s-%d", base, collisions[base]+1)
		}
		hasUser[id.Credential] = true
		takenNames[name] = true
		users = append(users, topology.User{Name: name, DN: id.Subject, Login: id.User})
	}
	// The admin user stays first.
	slices.SortFunc(users[1:], func(a, b topology.User) int { return strings.Compare(a.Name, b.Name) })
	return users
}

// baseUserName derives a valid lab user name from the common name or the SASL user name. It leaves room for a numeric
// suffix.
func baseUserName(id identity) string {
	const maxLength = 32
	text := id.User
	if id.Subject != "" {
		text = id.Subject
		if _, afterCN, found := strings.Cut(text, "CN="); found {
			text, _, _ = strings.Cut(afterCN, ",")
		}
	}
	// The "x" makes the test apply to a character that is not the first of a name.
	isInvalid := func(r rune) bool { return !topology.ValidUserName("x" + string(r)) }
	words := strings.FieldsFunc(text, isInvalid)
	name := strings.Join(words, "-")
	name = name[:min(len(name), maxLength)]
	name = strings.Trim(name, "-.@")
	if name == "" {
		return "user"
	}
	return name
}
