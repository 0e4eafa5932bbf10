package plan

import (
	"cmp"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// stores is the key store and trust store of a node or group. The zero value is the lab's first CA in both.
type stores struct {
	issuer  string   // the CA of its certificate
	issued  *Step    // the step that issued its certificate; nil for the lab's first
	trusted []string // CAs
}

func (s stores) issuerName() string { return cmp.Or(s.issuer, topology.FirstCA) }

func (s stores) trusts(other stores) bool {
	if s.trusted == nil {
		return other.issuerName() == topology.FirstCA
	}
	return slices.Contains(s.trusted, other.issuerName())
}

// changeStores records a step's certificate or trust.
func (s *State) changeStores(step *Step, groups []topology.Clients) {
	if !step.changesTLS() {
		return
	}
	after := func(st stores, name string, isSubject bool) stores {
		if isSubject {
			st.issuer = step.Certificate.CA
			st.issued = step
		}
		if step.Trust[name] != nil {
			st.trusted = step.Trust[name]
		}
		return st
	}
	for name := range s.nodes {
		if step.ChangesStores(name) {
			n := s.Node(name)
			n.stores = after(n.stores, name, step.Certificate.Node == name)
			s.nodes.set(name, step.Number, n)
		}
	}
	for i := range groups {
		name := groups[i].Name
		isSubject := step.Certificate.IsFor(&groups[i])
		if isSubject || step.Trust[name] != nil {
			g := s.Group(name)
			g.stores = after(g.stores, name, isSubject)
			s.groups.set(name, step.Number, g)
		}
	}
}
