package fleet

import (
	"net/netip"
	"slices"
)

// This file has how an application with an IPv4 and an IPv6 address chooses between them.

// PreferIPv6Property is the system property by which a JVM uses the IPv6 address of a name that has both kinds. A Java
// [App] takes it among its Properties.
const PreferIPv6Property = "java.net.preferIPv6Addresses"

// familyChoice is how a library connects to a name that has addresses of both families.
type familyChoice struct {
	// draws is set if it takes either for each attempt. Otherwise it never tries the other one.
	draws       bool
	prefersIPv6 bool
}

// addresses holds a server's target for each of an application's routes. Where the server lacks the route's family, the
// target has no address.
type addresses [2]Target

// first returns the index of the first target that has an address, or 0.
func (all *addresses) first() int {
	if !all[0].Address.IsValid() && all[1].Address.IsValid() {
		return 1
	}
	return 0
}

// bootstrapServers returns the addresses of the servers that the application's routes lead to.
func (a *application) bootstrapServers() []addresses {
	var servers []addresses
	for i, r := range a.routes {
		for _, target := range r.targets {
			isSameServer := func(s addresses) bool {
				return s[0].Name == target.Name && s[0].Address.Port() == target.Address.Port() && !s[1].Address.IsValid()
			}
			k := slices.IndexFunc(servers, isSameServer)
			if i == 0 || k < 0 {
				k = len(servers)
				servers = append(servers, addresses{})
			}
			servers[k][i] = target
		}
	}
	return servers
}

// resolveAll returns the addresses of a broker's advertised host and port.
func (a *application) resolveAll(host string, port uint16) addresses {
	var all addresses
	for i, r := range a.routes {
		all[i] = a.cohort.resolve(host, port, r.family)
	}
	return all
}

// chooseFamily sets the route and the target of a peer's next attempt.
func (a *application) chooseFamily(p *peer) {
	i := p.addresses.first()
	if hasBoth := i == 0 && p.addresses[1].Address.IsValid(); hasBoth {
		if a.library.draws {
			i = a.backoff.random.IntN(len(p.addresses))
		} else if p.addresses[0].Address.Addr().Is6() != a.library.prefersIPv6 {
			i = 1
		}
	}
	p.route = a.routes[i]
	p.nextTarget = p.addresses[i]
}

// family returns an address of the origin's family.
func (o *Origin) family() netip.Addr {
	if len(o.Targets) > 0 {
		return o.Targets[0].Address.Addr()
	}
	return o.Source.Addr(0)
}
