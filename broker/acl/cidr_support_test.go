package acl_test

import (
	"net/netip"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

func TestCIDRHostsMatchNobodyBeforeKafka44(t *testing.T) {
	orders := acl.Pattern{Type: acl.Topic, Name: "orders", Kind: acl.Literal}
	write := func(permission acl.Permission, host string) acl.Binding {
		return acl.Binding{Pattern: orders, Principal: "User:bob", Host: host, Operation: acl.Write, Permission: permission}
	}
	for _, c := range []struct {
		name, client string
		acls         []acl.Binding
		allowed      bool
	}{
		{"a DENY denies nothing", "10.0.0.1", []acl.Binding{write(acl.Allow, "*"), write(acl.Deny, "10.0.0.0/24")}, true},
		{"an ALLOW allows nothing", "10.0.0.1", []acl.Binding{write(acl.Allow, "10.0.0.1/32")}, false},
		{"an IPv6 ALLOW allows nothing", "::1", []acl.Binding{write(acl.Allow, "::/0")}, false},
		{"the ACL still disables allow.everyone", "10.9.9.9", []acl.Binding{write(acl.Deny, "10.0.0.0/24")}, false},
		{"an exact host still matches", "10.0.0.1", []acl.Binding{write(acl.Allow, "10.0.0.1")}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			old := acl.WithoutCIDRMatching(acl.WithoutCIDRMatching(c.acls))
			a := acl.Authorizer{Index: acl.NewIndex(), AllowEveryone: true}
			a.Index.Add(old...)
			q := acl.Query{Principal: "User:bob", Client: netip.MustParseAddr(c.client), Operation: acl.Write, Type: acl.Topic, Name: "orders"}
			e := a.Explain(q)
			if a.Authorize(q) != c.allowed || e.Allowed != c.allowed {
				t.Errorf("Authorize = %t, Explain = %t, want %t", a.Authorize(q), e.Allowed, c.allowed)
			}
			for _, candidate := range e.Candidates {
				if candidate.Binding.HasRange() != (candidate.Mismatch == acl.RangeUnsupported) {
					t.Errorf("%s: %s", candidate.Binding, candidate.Mismatch)
				}
			}
			for i, b := range old {
				if b.AsStored() != c.acls[i] {
					t.Errorf("AsStored = %s, want %s", b.AsStored(), c.acls[i])
				}
			}
		})
	}
}
