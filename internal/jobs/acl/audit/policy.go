package audit

import "github.com/brokerlab/brokerlab/broker/acl"

// Policy holds everything that determines access in a cluster: the ACLs (Rules) and the authorizer's settings.
type Policy struct {
	Rules         []acl.Binding
	SuperUsers    map[string]struct{} // the principals in super.users, as Type:name
	AllowEveryone bool                // the property allow.everyone.if.no.acl.found
}

// Authorizer builds an authorizer for the policy, with a new index of its ACLs.
func (p *Policy) Authorizer() *acl.Authorizer {
	x := acl.NewIndex()
	x.Add(p.Rules...)
	return &acl.Authorizer{Index: x, SuperUsers: p.SuperUsers, AllowEveryone: p.AllowEveryone}
}
