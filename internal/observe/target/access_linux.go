package target

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// labAccess is a listener that all brokers of a cluster have, and the user to connect as.
type labAccess struct {
	listener  string
	user      string // of the lab; "" if it has none
	principal string
	routes    []labRoute
	drawbacks int // the access with the lowest value is used
}

// labRoute maps the address that a broker advertises to the socket in its network namespace.
type labRoute struct {
	node       string
	advertised string
	bound      netip.AddrPort
}

// The drawbacks of an access, as bits from the least to the most serious.
const (
	takesTLSSlot   = 1 << iota // max.ssl.connections may make it wait
	takesSlot                  // the broker's limits exempt only the inter-broker listener
	isFull                     // the connection would wait for a limit
	isAnonymous                // there is an authorizer, and ACLs on the cluster are seldom for User:ANONYMOUS
	isNoSuperUser              // there is an authorizer
	needsSCRAMUser             // a lab creates no SCRAM credentials
)

// chooseAccess returns the access to brokers that is most likely to be admitted and authorized. A protocol other than "" is that
// of the caller's own credentials, and restricts the listeners. full names the listeners that have no room.
func chooseAccess(plan *topology.Lab, brokers []*topology.Node, protocol string, full ...string) (labAccess, error) {
	first := brokers[0]
	config, err := serverconfig.FromMap(netlab.BrokerProperties(plan, first))
	if err != nil {
		return labAccess{}, fmt.Errorf("configuration of %s: %w", first.Name, err)
	}
	var all []labAccess
	var seen []string
	for _, l := range config.Listeners {
		routes := routesTo(plan, brokers, l.Name)
		if routes == nil {
			continue
		}
		seen = append(seen, l.Name+" ("+l.Protocol+")")
		if protocol != "" && l.Protocol != protocol {
			continue
		}
		a, ok := bestUser(config, l.Listener, plan.Users)
		if !ok && protocol == "" {
			continue
		}
		a.listener, a.routes = l.Name, routes
		a.drawbacks |= listenerDrawbacks(config, first, l.Listener)
		if slices.Contains(full, l.Name) {
			a.drawbacks |= isFull
		}
		all = append(all, a)
	}
	switch {
	case len(seen) == 0:
		return labAccess{}, fmt.Errorf("the brokers of lab %s have no listener in common that each advertises at its own address", plan.Name)
	case len(all) == 0 && protocol != "":
		return labAccess{}, fmt.Errorf("--command-config has security.protocol=%s, but the listeners of lab %s are %s", protocol, plan.Name, strings.Join(seen, ", "))
	case len(all) == 0:
		return labAccess{}, fmt.Errorf("no user of lab %s can authenticate on %s: give credentials with --command-config", plan.Name, strings.Join(seen, ", "))
	}
	return slices.MinFunc(all, func(a, b labAccess) int { return cmp.Compare(a.drawbacks, b.drawbacks) }), nil
}

func listenerDrawbacks(config *serverconfig.Config, n *topology.Node, l principal.Listener) (drawbacks int) {
	properties := config.Properties
	if n.Kind == topology.Kafka { // its default is LAB_BROKERS, which takes only the nodes' certificates
		properties = n.Config
	}
	if !isInterBroker(properties, l.Name) {
		drawbacks |= takesSlot
	}
	if l.TLS() {
		drawbacks |= takesTLSSlot
	}
	if l.SASL() && netlab.Mechanism(n, topology.Listener{Name: l.Name}) != "PLAIN" {
		drawbacks |= needsSCRAMUser
	}
	return drawbacks
}

func isInterBroker(properties map[string]string, listener string) bool {
	return strings.EqualFold(listener, cmp.Or(properties["inter.broker.listener.name"], properties["security.inter.broker.protocol"]))
}

// bestUser returns the first user who is a super user on l, or else the first who can authenticate there.
func bestUser(config *serverconfig.Config, l principal.Listener, users []topology.User) (best labAccess, ok bool) {
	if l.Protocol == "PLAINTEXT" {
		users = []topology.User{{Name: "anonymous"}}
	}
	superUsers := strings.Split(config.SuperUsers, ";")
	for _, u := range users {
		subject, err := principal.Canonical(cmp.Or(u.DN, "CN="+u.Name))
		if err != nil {
			continue
		}
		who, err := l.Principal(principal.Credential{Subject: subject, User: u.SASLName()})
		if err != nil {
			continue
		}
		a := labAccess{user: u.Name, principal: who}
		if config.Authorizer == "" || slices.ContainsFunc(superUsers, func(s string) bool { return strings.TrimSpace(s) == who }) {
			return a, true
		}
		if a.drawbacks = isNoSuperUser; who == principal.Anonymous {
			a.drawbacks |= isAnonymous
		}
		if !ok {
			best, ok = a, true
		}
	}
	return best, ok
}

// routesTo returns a route for each broker, or nil if one lacks the listener or two advertise the same address.
func routesTo(plan *topology.Lab, brokers []*topology.Node, listener string) []labRoute {
	var routes []labRoute
	for _, n := range brokers {
		properties := netlab.BrokerProperties(plan, n)
		bound, listens := endpointOf(properties["listeners"], listener)
		advertised, advertises := endpointOf(properties["advertised.listeners"], listener)
		address := net.JoinHostPort(advertised.Host, strconv.Itoa(advertised.Port))
		if !listens || !advertises || slices.ContainsFunc(routes, func(r labRoute) bool { return r.advertised == address }) {
			return nil
		}
		routes = append(routes, labRoute{n.Name, address, netip.AddrPortFrom(boundAddress(n, bound.Host), uint16(bound.Port))})
	}
	return routes
}

func endpointOf(list, listener string) (serverconfig.Endpoint, bool) {
	all, _ := serverconfig.ParseEndpoints(strings.Split(list, ",")) // the broker would not have started with an invalid one
	i := slices.IndexFunc(all, func(e serverconfig.Endpoint) bool { return e.Name == listener })
	if i < 0 {
		return serverconfig.Endpoint{}, false
	}
	return all[i], true
}

// boundAddress returns an address at which a listener that n binds to host accepts connections from inside n.
func boundAddress(n *topology.Node, host string) netip.Addr {
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	switch a, err := netip.ParseAddr(host); {
	case host == "localhost":
		return loopback
	case err != nil:
		return cmp.Or(n.Addr(false), n.Addr(true))
	case !a.IsUnspecified():
		return a
	case a.Is4():
		return cmp.Or(n.Addr(false), loopback)
	}
	return cmp.Or(n.Addr(true), n.Addr(false))
}
