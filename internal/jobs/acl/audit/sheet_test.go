package audit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// representativeQuery finds the cell for q by the lookup described at [Sheets]. It returns q with that cell's
// principal, resource name and sample address, or false if there is no such cell.
func representativeQuery(sheets []Sheet, q acl.Query) (acl.Query, bool) {
	for _, principal := range []string{q.Principal, SomebodyElse} {
		var best *Resource
		cell := q
		for i := range sheets {
			s := &sheets[i]
			for k, r := range s.Resources {
				matches := r == Resource{Type: q.Type, Name: q.Name} || r.includes(Resource{Type: q.Type, Name: q.Name})
				if s.Principal == principal && matches && (best == nil || compareWiderFirst(*best, r) < 0) {
					best = &s.Resources[k]
					cell.Principal = principal
					cell.Name = r.Name
					cell.Client = s.Networks[s.NetworkOf(q.Client)].Client
				}
			}
		}
		if best != nil {
			return cell, true
		}
	}
	return q, false
}

func TestTheCellOfARequestHasItsDecisionAndItsDecidingACL(t *testing.T) {
	t.Parallel()
	for seed := range uint64(150) {
		g := generator{rand.New(rand.NewPCG(seed, 5))}
		p := g.policy(1 + g.IntN(40))
		want := pick(g, Want{}, Want{}, Want{Principal: "User:a"}, Want{Principal: "User:c"}, Want{Type: acl.Topic, Name: "abd"})
		sheets, err := Sheets(p, MatrixOptions{Want: want})
		if err != nil {
			t.Fatal(err)
		}
		authorizer := p.Authorizer()
		for range 300 {
			q := g.query()
			if want.Principal != "" {
				q.Principal = want.Principal
			}
			if want.Name != "" {
				q.Type, q.Name = want.Type, want.Name
			}
			cell, ok := representativeQuery(sheets, q)
			if got, want := authorizer.Reason(cell).String(), authorizer.Reason(q).String(); !ok || got != want {
				t.Fatalf("seed %d: %+v has the cell %+v (found: %t) = %s, want %s", seed, q, cell, ok, got, want)
			}
		}
	}
}

func TestSheetsGrowWithTheACLsAndNotWithHostsTimesResources(t *testing.T) {
	t.Parallel()
	const n = 200
	p := &Policy{}
	for i := range n {
		p.Rules = append(p.Rules, acl.Binding{
			Pattern:   acl.Pattern{Type: acl.Topic, Name: fmt.Sprint("t", i), Kind: acl.Literal},
			Principal: "User:a", Host: fmt.Sprintf("10.0.%d.0/24", i), Operation: acl.Read, Permission: acl.Allow,
		})
	}
	sheets, err := Sheets(p, MatrixOptions{})
	if err != nil {
		t.Fatal(err)
	}
	cells := 0
	for _, s := range slices.DeleteFunc(sheets, func(s Sheet) bool { return s.Principal != "User:a" }) {
		cells += len(s.Resources) * len(s.Networks)
	}
	if want := n * (maxSheetHosts + 1); cells != want {
		t.Errorf("%d ACLs have %d cells, want %d", n, cells, want)
	}
}
