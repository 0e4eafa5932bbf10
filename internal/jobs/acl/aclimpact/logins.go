package aclimpact

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// Login is a client whose principal changes with the settings of a listener.
type Login struct {
	Listener string `json:"listener"`
	Client   string `json:"client"` // its credential, in words
	Before   string `json:"before"` // its principal; "" if the listener refuses it
	After    string `json:"after"`

	Changes []audit.Change `json:"-"` // what it gains and loses; their principal and reasons mean nothing
}

// String describes the client and its principals.
func (l *Login) String() string {
	return "On " + l.Listener + ", " + l.Client + " was " + cmp.Or(l.Before, "refused") + " and is " + cmp.Or(l.After, "refused")
}

// Logins finds the clients whose principal changes. It tries an anonymous client, and a credential for each principal that an ACL or
// super.users names. Mapping rules do not determine a subject, so its subject is an example.
func (s Sides) Logins(progress func(done, of int)) ([]*Login, error) {
	before, after := s.Policies()
	aclsBefore := byPrincipal(before)
	aclsAfter := byPrincipal(after)
	names := slices.AppendSeq(slices.Collect(maps.Keys(aclsBefore)), maps.Keys(aclsAfter))
	slices.Sort(names)
	names = slices.Compact(names)
	var all []*Login
	for _, listener := range s.listenerNames() {
		all = append(all, s.loginsOn(listener, names)...)
	}
	for i, l := range all {
		progress(i, len(all))
		oldPolicy := policyOfPrincipal(l.Before, before, aclsBefore)
		newPolicy := policyOfPrincipal(l.After, after, aclsAfter)
		changes, err := audit.Diff(oldPolicy, newPolicy, nil)
		if err != nil {
			return nil, err
		}
		l.Changes = slices.DeleteFunc(changes, func(c audit.Change) bool {
			return c.Principal != audit.SomebodyElse || c.Resource.Name == audit.AtLeastOne
		})
	}
	return slices.DeleteFunc(all, func(l *Login) bool { return len(l.Changes) == 0 }), nil
}

func (s Sides) loginsOn(name string, principals []string) (all []*Login) {
	oldListener := listenerOf(s.Before, name)
	newListener := listenerOf(s.After, name)
	if describeListener(oldListener) == describeListener(newListener) {
		return nil
	}
	clients := map[string]principal.Credential{"a client without credentials": {}}
	addCredentials(clients, oldListener, principals)
	addCredentials(clients, newListener, principals)
	for _, client := range slices.Sorted(maps.Keys(clients)) {
		c := clients[client]
		l := &Login{Listener: name, Client: client}
		l.Before = principalOn(oldListener, c)
		l.After = principalOn(newListener, c)
		elsewhere := func(other serverconfig.Listener) bool { return principalOn(&other, c) == l.After }
		if l.Before != l.After && (l.Before != "" || !slices.ContainsFunc(s.Before.Config.Listeners, elsewhere)) {
			all = append(all, l)
		}
	}
	return all
}

// addCredentials adds a credential for each principal that a client of the listener can have.
func addCredentials(clients map[string]principal.Credential, l *serverconfig.Listener, principals []string) {
	for _, principalName := range principals {
		name, isUser := strings.CutPrefix(principalName, "User:")
		hasNoCredential := principalName == acl.Everybody || principalName == principal.Anonymous
		switch {
		case l == nil, !isUser, hasNoCredential:
		case l.SASL() && !strings.Contains(name, "="):
			clients["the SASL user "+name] = principal.Credential{User: name, Subject: "CN=any"}
		case l.UsesCertificate():
			if subject := l.Rules.SubjectFor(name); subject != "" {
				clients["the certificate "+subject] = principal.Credential{Subject: subject}
			}
		}
	}
}

// principalOn returns "" if there is no listener or it refuses the client.
func principalOn(l *serverconfig.Listener, c principal.Credential) string {
	if l == nil {
		return ""
	}
	if c.User != "" && !l.SASL() {
		c.Subject = "" // a SASL user has a certificate only to pass ssl.client.auth
	}
	principalName, _ := l.Principal(c) // the error only explains the refusal
	return principalName
}

// byPrincipal has the ACLs of each principal, and an entry for each super user.
func byPrincipal(p *audit.Policy) map[string][]acl.Binding {
	all := map[string][]acl.Binding{}
	for principalName := range p.SuperUsers {
		all[principalName] = nil
	}
	for _, b := range p.Rules {
		all[b.Principal] = append(all[b.Principal], b)
	}
	return all
}

// policyOfPrincipal returns a policy under which [audit.SomebodyElse] has the permissions of a principal, or none if
// the principal is "".
func policyOfPrincipal(principalName string, p *audit.Policy, rules map[string][]acl.Binding) *audit.Policy {
	if principalName == "" {
		return &audit.Policy{}
	}
	if _, super := p.SuperUsers[principalName]; super {
		return &audit.Policy{SuperUsers: map[string]struct{}{audit.SomebodyElse: {}}}
	}
	policy := &audit.Policy{Rules: slices.Clone(rules[acl.Everybody]), AllowEveryone: p.AllowEveryone}
	if p.AllowEveryone { // any ACL closes its resource
		policy.Rules = slices.Clone(p.Rules)
	}
	for _, b := range rules[principalName] {
		b.Principal = acl.Everybody
		policy.Rules = append(policy.Rules, b)
	}
	return policy
}

func (s Sides) listenerNames() []string {
	var names []string
	for _, l := range slices.Concat(listenersOf(s.Before), listenersOf(s.After)) {
		if !slices.Contains(names, l.Name) {
			names = append(names, l.Name)
		}
	}
	return names
}

// listenersOf takes a fragment to be about an SSL listener that asks for certificates, where its mapping rules apply.
func listenersOf(s *aclsource.Setup) []serverconfig.Listener {
	if s.Config.ListenersSet {
		return s.Config.Listeners
	}
	auth := cmp.Or(s.Config.Properties["ssl.client.auth"], principal.ClientAuthRequired)
	return []serverconfig.Listener{{Listener: principal.Listener{Name: "(assumed)", Protocol: "SSL", ClientAuth: auth, Rules: s.Config.Rules}}}
}

// listenerOf returns nil if the setup has no such listener.
func listenerOf(s *aclsource.Setup, name string) *serverconfig.Listener {
	all := listenersOf(s)
	if i := slices.IndexFunc(all, func(l serverconfig.Listener) bool { return strings.EqualFold(l.Name, name) }); i >= 0 {
		return &all[i]
	}
	return nil
}

// describeListener has everything that decides the principal of a listener's clients.
func describeListener(l *serverconfig.Listener) string {
	if l == nil {
		return "absent"
	}
	text := l.Protocol
	if a, _ := netip.ParseAddr(l.Host); a.IsLoopback() || l.Host == "localhost" { // any other host is not loopback
		text += " on loopback"
	}
	if l.SASL() {
		text += " with " + strings.Join(slices.Sorted(slices.Values(l.Mechanisms)), " and ")
	}
	if l.TLS() {
		text += ", ssl.client.auth=" + l.ClientAuth
	}
	if l.UsesCertificate() && l.Rules.String() != "DEFAULT" {
		text += ", ssl.principal.mapping.rules=" + l.Rules.String()
	}
	return text
}
