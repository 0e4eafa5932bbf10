package reproduce

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/principal"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

// policy is everything that decides access on one broker. It is not modified once it is in use.
type policy struct {
	acls        []acl.Binding
	omitted     []acl.Binding       // match no client, and only count for allow.everyone.if.no.acl.found
	number      map[acl.Binding]int // in acls, from 1; that of the first of equal ACLs
	entries     []aclsource.Entry   // acls and omitted with their places; only of a lab file
	super       map[string]struct{}
	listeners   []principal.Listener
	interBroker string          // the name of one of listeners, or of none
	authorizer  *acl.Authorizer // nil: the broker has none, and allows everything
}

func newPolicy(config *serverconfig.Config, acls, omitted []acl.Binding) (*policy, error) {
	super, err := acl.ParseSuperUsers(config.SuperUsers)
	if err != nil {
		return nil, fmt.Errorf("super.users: %w", err)
	}
	p := &policy{acls: acls, omitted: omitted, number: make(map[acl.Binding]int, len(acls)), super: super, interBroker: config.InterBroker}
	for i, b := range slices.Backward(acls) {
		p.number[b] = i + 1
	}
	for _, l := range config.Listeners {
		p.listeners = append(p.listeners, l.Listener)
	}
	if config.Authorizer != "" {
		p.authorizer = &acl.Authorizer{Index: acl.NewIndex(), SuperUsers: super, AllowEveryone: config.AllowEveryone}
		p.authorizer.Index.Add(p.stored()...)
	}
	return p, nil
}

// omittedHost is the host of the ACL that stands in for omitted ones. No client address is printed like it.
const omittedHost = "omitted"

// stored returns the ACLs that the lab's broker stores. With allow.everyone.if.no.acl.found, each omitted ACL has a stand-in that
// matches no client: without it the resource would be open to everyone.
func (p *policy) stored() []acl.Binding {
	if p.authorizer == nil || !p.authorizer.AllowEveryone {
		return p.acls
	}
	all := slices.Clone(p.acls)
	for _, b := range p.omitted {
		b.Host = omittedHost
		all = append(all, b)
	}
	return all
}

func (p *policy) isSuper(name string) bool {
	_, super := p.super[name]
	return super
}

// reason returns the decision and what makes it.
func (p *policy) reason(q acl.Query) acl.Reason {
	if p.authorizer == nil {
		return acl.Reason{Allowed: true, Rule: acl.DefaultAllow}
	}
	return p.authorizer.Reason(q)
}

// may reports whether the sender of q may do another operation.
func (p *policy) may(q acl.Query, op acl.Operation, t acl.ResourceType, name string) bool {
	q.Operation, q.Type, q.Name = op, t, name
	return p.authorizer == nil || p.authorizer.Authorize(q)
}

// decides reports whether the ACL of this number is one of those that decide q.
func (p *policy) decides(number int, q acl.Query) bool {
	b, r := p.acls[number-1], p.reason(q)
	return r.Rule == acl.MatchingRule && acl.WhyNot(b, q) == acl.Applies && (b.Permission == acl.Allow) == r.Allowed
}

// reasonText names what decides, an ACL with its number.
func (p *policy) reasonText(r acl.Reason) string {
	switch {
	case p.authorizer == nil:
		return "no authorizer"
	case r.Deciding == nil:
		return r.String()
	}
	return fmt.Sprintf("%d: %s", p.number[*r.Deciding], short(*r.Deciding))
}

// obscured explains why the request for q succeeds whatever the decision on q is: another permission of its sender is enough.
// It returns "" if the request shows the decision.
func (p *policy) obscured(q acl.Query) string {
	switch {
	case p.authorizer == nil:
		return ""
	case q.Operation == acl.Delete && p.authorizer.Authorize(q):
		return "" // the probe is DeleteRecords, for which no other permission is enough
	case q.Type == acl.Cluster && q.Operation == acl.Create && p.may(q, acl.Create, acl.Topic, probeTopic):
		return "CREATE on all topics is enough"
	}
	return p.authorizer.Bypass(q)
}

// bypassed explains why a q that its own ACLs deny succeeds all the same, or returns "". Such a denial must never pass a check.
func (p *policy) bypassed(q acl.Query) string { return p.bypassedBy(q, p.obscured(q)) }

// bypassedBy is [policy.bypassed] for a caller that has the result of [policy.obscured].
func (p *policy) bypassedBy(q acl.Query, obscured string) string {
	if obscured != "" && !p.may(q, q.Operation, q.Type, q.Name) {
		return "the denial has no effect: " + obscured
	}
	return ""
}

// short is an ACL as JSON and JUnit name it. Text for people has [aclsource.Text].
func short(b acl.Binding) string {
	name := resourceText(b.Type, b.Name)
	if b.Kind == acl.Prefixed {
		name += "…"
	}
	return fmt.Sprintf("%s %s %s on %s from %s", b.Permission, b.Principal, b.Operation, name, b.Host)
}
