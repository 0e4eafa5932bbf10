package reproduce

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// fallbackUser is the user of clients whose own principal is unknown, or cannot be reproduced in a lab.
const fallbackUser = "unknown"

// addedSubjectSuffix is the end of the certificate subjects that [credentialIssuer.addRule] creates. The mapping rules
// that it adds match only subjects with this suffix.
const addedSubjectSuffix = ",OU=reproduced-by-brokerlab"

// ruleSpecial matches the characters that are special in a mapping rule's replacement, or that could make a config
// value look like a placeholder.
var ruleSpecial = regexp.MustCompile(`[\\/$({%]`)

// credentialIssuer creates the credentials for the clients of one listener.
type credentialIssuer struct {
	*principal.Listener

	credentials map[string]principal.Credential // the credentials issued so far, by principal
	addedRules  []string                        // the added mapping rules, in the order in which they apply
	unmapped    []string                        // the principals that need the added rules
}

// assignIdentities finds a credential for each profile. If a listener's mapping rules cannot give a client its
// principal, it adds rules that can.
func (r *replayPlanner) assignIdentities() map[profile]identity {
	issuers := map[string]*credentialIssuer{}
	identities := map[profile]identity{}
	var replaced []string
	unknownCount := 0
	for _, c := range r.clients {
		if issuers[c.listener] == nil {
			issuers[c.listener] = &credentialIssuer{
				Listener: r.listener(c.listener), credentials: map[string]principal.Credential{},
			}
		}
		id := issuers[c.listener].identityFor(c.principal)
		identities[c.profile] = id
		switch c.principal {
		case "":
			unknownCount++
		case id.principal: // the client keeps its own principal
		default:
			replaced = append(replaced, c.principal)
		}
	}
	for _, l := range r.config.Listeners {
		if issuer := issuers[l.Name]; issuer != nil && len(issuer.addedRules) > 0 {
			// The error is ignored, because each of these rules has been parsed before.
			issuer.Rules, _ = principal.ParseRules(strings.Join(issuer.addedRules, ",") + "," + issuer.Rules.String())
			r.addNote("listener %s has extra mapping rules that give certificates these principals: %s",
				l.Name, listExamples(issuer.unmapped))
		}
	}
	const fallbackText = "are anonymous where their listener admits that, and otherwise User:" + fallbackUser
	r.noteCount(unknownCount, "connections without a known principal (%d) "+fallbackText+
		". They may include those of brokers and controllers. "+
		"connections list --attach shows principals")
	r.noteCount(len(replaced), "connections whose principal no client of the lab can have on their listener (%d) "+
		fallbackText+": %s", listExamples(replaced))
	return identities
}

// identityFor returns the identity of a principal. If the listener cannot give a client that principal, it falls back
// to the anonymous client, and then to fallbackUser.
func (issuer *credentialIssuer) identityFor(name string) identity {
	for _, name := range []string{name, principal.Anonymous, "User:" + fallbackUser} {
		c, ok := issuer.credentials[name]
		if !ok {
			c, ok = issuer.issue(name)
		}
		if ok {
			issuer.credentials[name] = c
			return identity{c, name, issuer.Name}
		}
	}
	return identity{} // not reached: a listener either admits anonymous clients or can authenticate fallbackUser
}

// issue returns a credential that gives a client the principal on this listener, and reports whether there is one. For
// a certificate, it adds a mapping rule if the existing rules cannot yield the name.
func (issuer *credentialIssuer) issue(name string) (c principal.Credential, ok bool) {
	user, isUser := strings.CutPrefix(name, "User:")
	switch {
	case name == principal.Anonymous:
		return c, issuer.AdmitsAnonymous()
	case !isUser || user == "":
		return c, false
	case issuer.SASL():
		return principal.Credential{User: user}, canLogIn(*issuer.Listener, user)
	case !issuer.UsesCertificate():
		return c, false
	}
	if c.Subject = issuer.Rules.SubjectFor(user); c.Subject == "" {
		c.Subject = issuer.addRule(user)
	}
	return c, c.Subject != ""
}

// addRule adds a mapping rule that yields the user name, and returns the certificate subject that the rule maps to that
// name. It returns "" if no such rule is possible. Most names share one rule, which extracts the common name. A name
// that would have to be escaped in a subject gets a numbered subject and a rule of its own.
func (issuer *credentialIssuer) addRule(user string) string {
	if strings.ContainsFunc(user, unicode.IsControl) {
		return ""
	}
	numbered := fmt.Sprintf("CN=user-%d%s", len(issuer.credentials)+1, addedSubjectSuffix)
	literal := ruleSpecial.ReplaceAllString(user, `\$0`)
	for _, candidate := range []struct{ subject, rule string }{
		{
			"CN=" + principal.EscapeDN(user) + ",OU=name" + addedSubjectSuffix,
			"RULE:^CN=(.*),OU=name" + addedSubjectSuffix + "$/$1/",
		},
		{numbered, "RULE:^" + numbered + "$/" + literal + "/"},
	} {
		subject, errSubject := principal.Canonical(candidate.subject)
		rules, errRule := principal.ParseRules(candidate.rule)
		if errSubject != nil || errRule != nil {
			continue
		}
		if mapped, err := rules.Map(subject); err != nil || mapped != user {
			continue
		}
		if !slices.Contains(issuer.addedRules, candidate.rule) {
			issuer.addedRules = append(issuer.addedRules, candidate.rule)
		}
		issuer.unmapped = append(issuer.unmapped, "User:"+user)
		return subject
	}
	return ""
}
