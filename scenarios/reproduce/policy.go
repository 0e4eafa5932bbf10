package reproduce

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/principal"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

// policy holds everything that decides access on one broker. It is not modified once it is in use.
type policy struct {
	acls        []acl.Binding
	omitted     []acl.Binding       // ACLs that match no client, and matter only for allow.everyone.if.no.acl.found
	number      map[acl.Binding]int // each ACL's position in acls, starting at 1; equal ACLs have that of the first
	entries     []aclsource.Entry   // acls and omitted, with their files and lines; set only for a lab file
	superUsers  map[string]struct{}
	listeners   []principal.Listener
	interBroker string          // the name of the inter-broker listener, which may not be in listeners
	authorizer  *acl.Authorizer // nil if the broker has no authorizer, and so allows everything
}

func newPolicy(config *serverconfig.Config, acls, omitted []acl.Binding) (*policy, error) {
	super, err := acl.ParseSuperUsers(config.SuperUsers)
	if err != nil {
		return nil, fmt.Errorf("super.users: %w", err)
	}
	p := &policy{
		acls:        acls,
		omitted:     omitted,
		number:      make(map[acl.Binding]int, len(acls)),
		superUsers:  super,
		interBroker: config.InterBroker,
	}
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

// omittedHost is the host of the placeholder ACLs that replace omitted ones. It matches no client address.
const omittedHost = "omitted"

// stored returns the ACLs that the lab's broker stores. With allow.everyone.if.no.acl.found, each omitted ACL is
// replaced by a placeholder that matches no client. Without that, its resource could be open to everyone.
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

func (p *policy) isSuperUser(name string) bool {
	_, super := p.superUsers[name]
	return super
}

// reason returns the decision on q and its cause.
func (p *policy) reason(q acl.Query) acl.Reason {
	if p.authorizer == nil {
		return acl.Reason{Allowed: true, Rule: acl.DefaultAllow}
	}
	return p.authorizer.Reason(q)
}

// allows reports whether the sender of q may perform op on the given resource.
func (p *policy) allows(q acl.Query, op acl.Operation, t acl.ResourceType, name string) bool {
	q.Operation, q.Type, q.Name = op, t, name
	return p.authorizer == nil || p.authorizer.Authorize(q)
}

// decides reports whether the ACL with this number is one of those that decide q.
func (p *policy) decides(number int, q acl.Query) bool {
	b, r := p.acls[number-1], p.reason(q)
	return r.Rule == acl.MatchingRule && acl.WhyNot(b, q) == acl.Applies && (b.Permission == acl.Allow) == r.Allowed
}

// reasonText describes the cause of a decision. An ACL is shown with its number.
func (p *policy) reasonText(r acl.Reason) string {
	switch {
	case p.authorizer == nil:
		return "no authorizer"
	case r.Deciding == nil:
		return r.String()
	}
	return fmt.Sprintf("%d: %s", p.number[*r.Deciding], aclSummary(*r.Deciding))
}

// sufficientPermission describes another permission of q's sender that makes the request succeed, whatever the decision
// on q is. It returns "" if there is none, so that the response shows the decision.
func (p *policy) sufficientPermission(q acl.Query) string {
	switch {
	case p.authorizer == nil:
		return ""
	case q.Operation == acl.Delete && p.authorizer.Authorize(q):
		return "" // the probe is DeleteRecords, for which no other permission is enough
	case q.Type == acl.Cluster && q.Operation == acl.Create && p.allows(q, acl.Create, acl.Topic, probeTopic):
		return "CREATE on all topics is enough"
	}
	return p.authorizer.Bypass(q)
}

// bypassReason explains why the request for q succeeds although the ACLs deny q, or returns "". Such a denial must
// never pass a check.
func (p *policy) bypassReason(q acl.Query) string {
	return p.bypassReasonGiven(q, p.sufficientPermission(q))
}

// bypassReasonGiven is like [policy.bypassReason], for a caller that already has the result of
// [policy.sufficientPermission].
func (p *policy) bypassReasonGiven(q acl.Query, otherPermission string) string {
	if otherPermission != "" && !p.allows(q, q.Operation, q.Type, q.Name) {
		return "the denial has no effect: " + otherPermission
	}
	return ""
}

// aclSummary formats an ACL for the JSON and JUnit reports. Text for people uses [aclsource.Text].
func aclSummary(b acl.Binding) string {
	name := resourceText(b.Type, b.Name)
	if b.Kind == acl.Prefixed {
		name += "…"
	}
	return fmt.Sprintf("%s %s %s on %s from %s", b.Permission, b.Principal, b.Operation, name, b.Host)
}
