package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// A lab applies neither the JVM options of a config-file nor its hosts. It would therefore serve clients in an address
// family that the real broker does not.

// fileFamily is the only family that a config-file leaves to a listener's clients.
type fileFamily struct {
	isIPv6 bool
	why    string // what the file does, as in "binds 10.0.0.5"
}

// servedByFile returns the only family in which a node's config-file lets a listener accept connections.
func servedByFile(n *topology.Node, listener string) (_ fileFamily, isLimited bool) {
	file := labconfig.FileOf(n)
	if file == nil {
		return fileFamily{}, false
	}
	if file.IsIPv4Only() {
		return fileFamily{why: "has " + serverconfig.IPv4OnlyOption}, true
	}
	bound := serverconfig.AddressOf(n.ConfigSource.FileValues["listeners"], listener)
	isReplaced := slices.ContainsFunc(n.Listeners, func(l topology.Listener) bool { return l.Name == listener && serverconfig.Wildcard(l.Host) })
	return fileFamily{isIPv6: bound.Is6(), why: "binds " + bound.String()}, bound.IsValid() && isReplaced
}

// usableByFile is like [servedByFile], but also has the family of an advertised address. If the listener does not serve
// that family, the address is a proxy's.
func usableByFile(n *topology.Node, listener string) (_ fileFamily, isLimited bool) {
	if only, isLimited := servedByFile(n, listener); isLimited || labconfig.FileOf(n) == nil {
		return only, isLimited
	}
	const key = "advertised.listeners"
	advertised := serverconfig.AddressOf(n.ConfigSource.FileValues[key], listener)
	isReplaced := advertised != serverconfig.AddressOf(n.Config[key], listener)
	return fileFamily{isIPv6: advertised.Is6(), why: "advertises " + advertised.String()}, advertised.IsValid() && isReplaced
}

// checkFileFamilies refuses groups that dial a broker in a family that its config-file rules out.
func (p *Plan) checkFileFamilies() error {
	var problems []error
	for _, c := range p.groups() {
		dialled := dialledFamilies(c)
		for _, to := range c.To {
			only, isLimited := usableByFile(p.File.NodeNamed(to.Node), c.Listener.Name)
			dialsOther := dialled.IPv6
			if only.isIPv6 {
				dialsOther = dialled.IPv4
			}
			if isLimited && dialsOther {
				problems = append(problems, fmt.Errorf("%s: group %s uses %s, in which it could not use listener %s of the real %s, "+
					"whose config-file %s: change that, or give the group an %s range under from",
					c.At, c.Name, cidr.FamilyName(!only.isIPv6), c.Listener.Name, to.Node, only.why, cidr.FamilyName(only.isIPv6)))
				break
			}
		}
	}
	return errors.Join(problems...)
}
