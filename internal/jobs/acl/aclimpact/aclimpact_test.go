package aclimpact

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
)

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func randomACL(r *rand.Rand) acl.Binding {
	return acl.Binding{
		Pattern: oneOf(r, acl.Pattern{Type: acl.Topic, Name: "ab", Kind: acl.Literal}, acl.Pattern{Type: acl.Topic, Name: "a", Kind: acl.Prefixed},
			acl.Pattern{Type: acl.Topic, Name: "*", Kind: acl.Literal}, acl.Pattern{Type: acl.Topic, Name: "b", Kind: acl.Literal}),
		Principal: oneOf(r, "User:a", "User:a", "User:b", "User:root", acl.Everybody),
		Host: oneOf(r, "*", "*", "10.0.0.0/8", "10.1.0.0/24", "10.1.0.5", "128.0.0.0/1", "2001:db8::/32", "2001:db8:0:0:0:0:0:1", "2001:db8::2",
			"fe80::/10", "fe80:0:0:0:0:0:0:1%1", "fe80:0:0:0:0:0:0:1"),
		Operation:  oneOf(r, acl.Read, acl.Write, acl.Describe, acl.All),
		Permission: oneOf(r, acl.Allow, acl.Allow, acl.Deny),
	}
}

// lost asks the authorizers about one name of each kind that the random ACLs tell apart.
func lost(before, after *acl.Authorizer, who string, from netip.Addr) map[string]bool {
	all := map[string]bool{}
	for _, name := range []string{"ab", "ax", "b", "x"} {
		for _, op := range acl.Operations(acl.Topic) {
			if q := (acl.Query{Principal: who, Client: from, Operation: op, Type: acl.Topic, Name: name}); before.Authorize(q) && !after.Authorize(q) {
				all[name+" "+op.String()] = true
			}
		}
	}
	if before.AuthorizeByType(who, from, acl.Write, acl.Topic) && !after.AuthorizeByType(who, from, acl.Write, acl.Topic) {
		all[audit.AtLeastOne+" WRITE"] = true
	}
	return all
}

// reported returns the losses of each principal and address.
func reported(r *Result) map[string]map[string]bool {
	all := map[string]map[string]bool{}
	for _, g := range r.Groups {
		losses := map[string]bool{}
		for i := range g.Losses {
			c := &g.Losses[i]
			for _, op := range c.Denied {
				losses[c.Resource.Name+" "+op.String()] = true
			}
		}
		for _, c := range g.Clients {
			all[fmt.Sprint(g.Principal, c.Address)] = losses
		}
	}
	return all
}

func TestLossesMatchTheAuthorizersDecisions(t *testing.T) {
	t.Parallel()
	s := &snapshot.Snapshot{}
	for _, who := range []string{"User:a", "User:b", "User:root", "User:unnamed", "Group:g", ""} {
		for text := range strings.FieldsSeq("9.255.255.255 10.0.0.0 10.1.0.4 10.1.0.5 10.1.1.0 255.255.255.255 ::1 2001:db8::1 2001:db8::2 fe80::1 fe80::1%1 fe80::1%2") {
			s.Connections = append(s.Connections, snapshot.Connection{Principal: who, Client: netip.AddrPortFrom(netip.MustParseAddr(text), 1)})
		}
	}
	r, losing := rand.New(rand.NewPCG(1, 2)), 0
	for range 500 {
		// These give each name that lost asks about a decision of its own.
		rules := []acl.Binding{
			{Pattern: acl.Pattern{Type: acl.Topic, Name: "ab", Kind: acl.Literal}, Principal: "User:other", Host: "*", Operation: acl.Read, Permission: acl.Allow},
			{Pattern: acl.Pattern{Type: acl.Topic, Name: "a", Kind: acl.Prefixed}, Principal: "User:other", Host: "*", Operation: acl.Read, Permission: acl.Allow},
			{Pattern: acl.Pattern{Type: acl.Topic, Name: "b", Kind: acl.Literal}, Principal: "User:other", Host: "*", Operation: acl.Read, Permission: acl.Allow},
		}
		for range 6 {
			rules = append(rules, randomACL(r))
		}
		before := &audit.Policy{Rules: rules, SuperUsers: map[string]struct{}{"User:root": {}}, AllowEveryone: r.IntN(3) == 0}
		after := &audit.Policy{Rules: slices.Concat(rules[:7], []acl.Binding{randomACL(r), randomACL(r)}), SuperUsers: before.SuperUsers, AllowEveryone: before.AllowEveryone}
		losing += compare(t, before, after, s)
	}
	if losing < 1000 {
		t.Errorf("only %d clients lost something, so the cases prove little", losing)
	}
}

// compare checks the result of a change against the authorizers, and returns the number of clients that lose something.
func compare(t *testing.T, before, after *audit.Policy, s *snapshot.Snapshot) int {
	t.Helper()
	result, err := Check(before, after, s, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, was, is := reported(result), before.Authorizer(), after.Authorizer()
	noZone := 0
	for i := range s.Connections {
		who, from := s.Connections[i].Principal, s.Connections[i].Client.Addr()
		if who == "" {
			continue
		}
		want := lost(was, is, who, from)
		if from.String() == "fe80::1" && (!maps.Equal(want, lost(was, is, who, from.WithZone("1"))) || !maps.Equal(want, lost(was, is, who, from.WithZone("2")))) {
			want = nil
			noZone++
		}
		if !maps.Equal(got[fmt.Sprint(who, from)], want) {
			t.Fatalf("%s from %s loses %v, want %v\nbefore: %v\nafter: %v", who, from, got[fmt.Sprint(who, from)], want, before, after)
		}
		if len(want) > 0 && !slices.ContainsFunc(result.AtRisk, func(a Address) bool { return a.Address == from }) {
			t.Fatalf("%s loses from %s, which is not at risk\nbefore: %v\nafter: %v", who, from, before, after)
		}
	}
	if result.Losing != len(got) || result.Checked != 60-noZone || result.NotChecked != 12+noZone {
		t.Fatalf("losing, checked, not checked = %d, %d, %d, want %d, %d, %d", result.Losing, result.Checked, result.NotChecked, len(got), 60-noZone, 12+noZone)
	}
	return result.Losing
}
