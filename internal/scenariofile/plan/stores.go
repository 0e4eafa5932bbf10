package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// stores is the key store and trust store of a node or group. The zero value is the lab's first CA in both.
type stores struct {
	issuer  string   // the CA of its certificate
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
		isSubject := step.Certificate.User != "" && step.Certificate.User == groups[i].User.Name
		if isSubject || step.Trust[name] != nil {
			g := s.Group(name)
			g.stores = after(g.stores, name, isSubject)
			s.groups.set(name, step.Number, g)
		}
	}
}

// UnknownCAs names the certificates that a group or its brokers reject after a step, because they do not trust the CA.
func (p *Plan) UnknownCAs(step *Step, c *topology.Clients) []string {
	if !fleet.Protocol(c.Protocol).TLS() || p.Pinned(c) {
		return nil
	}
	own := step.After.Group(c.Name).stores
	if c.App != nil {
		own = step.After.Group(c.Name).loaded
	}
	var lines []string
	for _, n := range p.File.With(p.File.NodeNamed(c.Broker), topology.Broker, topology.Kafka) {
		if !slices.Contains(p.File.ClientBrokers(), n.Name) {
			continue
		}
		brokers := step.After.Node(n.Name).stores
		if !own.trusts(brokers) {
			lines = append(lines, fmt.Sprintf("group %s does not trust the CA %s, which issued the certificate of %s", c.Name, brokers.issuerName(), n.Name))
		}
		presents := c.User.Name != "" && p.clientAuth(step, n.Name, c.Listener) != "none"
		if presents && !brokers.trusts(own) {
			lines = append(lines, fmt.Sprintf("%s does not trust the CA %s, which issued the certificate of group %s", n.Name, own.issuerName(), c.Name))
		}
	}
	return lines
}
