package fleet

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Origin is one of the networks that the clients of a [Cohort] come from.
type Origin struct {
	// Source creates the sockets. The From field describes that source to a worker process.
	Source Source      `json:"-"`
	From   *SourceSpec `json:"from,omitempty"`
	// Addresses, if there are any, are used in turn instead of those of Source.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// FirstAddress is the index of the first client's address.
	FirstAddress int `json:"firstAddress,omitempty"`
	// Targets are the cohort's listeners, in the origin's address family. Applications need them in only one family.
	Targets []Target `json:"targets"`
}

// Host is a name that a broker may advertise, and its addresses.
type Host struct {
	Name      string       `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
}

// Connection is an open TCP connection of a [Population].
type Connection struct {
	Local  netip.AddrPort `json:"local"`
	Target Target         `json:"target"`
}

// assignment selects the clients of a cohort that one process runs. First is the number of its first client, and Of is
// the number of processes, so it runs the clients First, First+Of, First+2*Of and so on. The zero value selects all.
//
// With [Cohort.ByTarget] it runs as many clients, which start one after another. Earlier is how many start before them.
type assignment struct{ First, Of, Earlier int }

// count returns how many of the client numbers below n belong to the assignment.
func (a assignment) count(n int) int {
	stride := max(a.Of, 1)
	return (n - a.First + stride - 1) / stride
}

// clientNumber returns the number in the cohort of the assignment's i-th client.
func (a assignment) clientNumber(i int) int { return a.First + i*max(a.Of, 1) }

// listedSource is a [Source] that takes its addresses from a list, in turn.
type listedSource struct {
	Source
	addresses []netip.Addr
}

func (s listedSource) Addr(i int) netip.Addr { return s.addresses[i%len(s.addresses)] }

// route holds the source and the targets of a consecutive range of a cohort's clients.
type route struct {
	source       Source
	firstAddress int // the index in source of the address that client 0 would have
	targets      []Target
	family       netip.Addr // any address of its family
}

// groupFor returns a copy of the cohort's group with the address and the TLS server name of target.
func (c *cohortState) groupFor(target Target) *preparedGroup {
	cached, ok := c.targetGroups.Load(target)
	if !ok {
		g := *c.prepared
		g.Target = target.Address
		g.config = g.tlsFor(cmp.Or(g.TLS.ServerName, target.Name, target.Address.Addr().String()))
		cached, _ = c.targetGroups.LoadOrStore(target, &g)
	}
	return cached.(*preparedGroup)
}

// routes returns the sets of routes of which each client has one: a single set, or one for each address family of
// applications. The routes of the first set have targets.
func (c *cohortState) routes() [][]route {
	if len(c.Origins) == 0 {
		return [][]route{{{
			source: c.prepared.source, firstAddress: c.prepared.FirstAddress, targets: c.Targets, family: c.prepared.Target.Addr(),
		}}}
	}
	var first, other []Origin
	for _, o := range c.Origins {
		if c.App != nil && o.family().Is6() != c.prepared.Target.Addr().Is6() {
			other = append(other, o)
		} else {
			first = append(first, o)
		}
	}
	if len(other) == 0 {
		return [][]route{c.spread(first)}
	}
	return [][]route{c.spread(first), c.spread(other)}
}

// spread returns one route for each origin. Each gets a consecutive range of clients, which take its targets in turn.
func (c *cohortState) spread(origins []Origin) []route {
	routes := make([]route, len(origins))
	for i := range origins {
		origin := &origins[i]
		// firstClient is the lowest client number that routeOf assigns to this route. It is subtracted below, so that
		// this client gets the origin's first address.
		firstClient := (i*c.Count + len(routes) - 1) / len(routes)
		routes[i] = route{
			source: origin.Source, firstAddress: origin.FirstAddress - firstClient, targets: origin.Targets, family: origin.family(),
		}
		if len(origin.Addresses) > 0 {
			routes[i].source = listedSource{origin.Source, origin.Addresses}
		}
	}
	return routes
}

// routeOf returns the route of a client in one set of [cohortState.routes].
func (c *cohortState) routeOf(client int, set []route) *route { return &set[client*len(set)/c.Count] }

// firstTarget returns the address of the cohort's first target. It returns an error if the cohort has no targets, or if
// one of its origins has none and is not the second family of applications.
func (c *Cohort) firstTarget() (netip.AddrPort, error) {
	targets := c.Targets
	if i := slices.IndexFunc(c.Origins, func(o Origin) bool { return len(o.Targets) > 0 }); i >= 0 {
		targets = c.Origins[i].Targets
	}
	lacksTargets := func(o Origin) bool {
		isSecondFamily := c.App != nil && len(targets) > 0 && o.family().Is6() != targets[0].Address.Addr().Is6()
		return len(o.Targets) == 0 && !isSecondFamily
	}
	if i := slices.IndexFunc(c.Origins, lacksTargets); i >= 0 {
		return netip.AddrPort{}, fmt.Errorf("origin %d has no targets", i)
	}
	if len(targets) == 0 {
		return netip.AddrPort{}, errors.New("no targets: set Group.Target, Cohort.Targets or Cohort.Origins")
	}
	return targets[0].Address, nil
}

// followsLeaders reports whether the clients can resolve a broker's advertised address, which they need to follow a
// leader.
func (c *Cohort) followsLeaders() bool { return c.Resolve != nil || len(c.Hosts) > 0 }

// resolve returns the target for a broker's advertised host and port. It uses [Cohort.Resolve] if that is set.
// Otherwise it looks in Hosts, and then accepts an IP address as it is; in both cases the address must be of the same
// family as currentAddr. If it finds no address, the target has only a name.
func (c *Cohort) resolve(host string, port uint16, currentAddr netip.Addr) Target {
	unresolved := Target{Name: net.JoinHostPort(host, strconv.Itoa(int(port)))}
	if c.Resolve != nil {
		if target, ok := c.Resolve(host, port); ok {
			return target
		}
		return unresolved
	}
	literal, _ := netip.ParseAddr(host) // invalid if host is a name
	for _, h := range c.Hosts {
		for _, a := range h.Addresses {
			if (a == literal || strings.EqualFold(h.Name, host)) && a.Is6() == currentAddr.Is6() {
				return Target{Name: h.Name, Address: netip.AddrPortFrom(a, port)}
			}
		}
	}
	if literal.IsValid() && literal.Is6() == currentAddr.Is6() && literal.Zone() == "" {
		return Target{Address: netip.AddrPortFrom(literal, port)}
	}
	return unresolved
}

// launch arranges for the cohort's members to start when they are due, within the limit of [Cohort.Parallel]. The
// caller holds the population's lock.
func (p *Population) launch(c *cohortState) {
	members := c.members
	if c.Parallel <= 0 {
		for _, m := range members {
			m.wakeAfter(time.Until(m.due))
		}
		return
	}
	const farFuture = 100 * 365 * 24 * time.Hour
	for _, m := range members {
		// a member counts as not due, rather than as waiting, until it has a slot
		m.waitingSince = m.waitingSince.Add(farFuture)
	}
	slots := c.newSlots()
	c.slots = slots
	p.fleet.goroutines.Go(func() {
		for _, m := range members {
			select {
			case <-time.After(time.Until(m.due)):
			case <-c.ctx.Done():
				return
			}
			select {
			case slots <- struct{}{}:
			case <-c.ctx.Done():
				return
			}
			m.slots = slots
			m.update(func(*Tally) { m.waitingSince = time.Now() })
			m.wake()
		}
		c.allLaunched.Store(true)
	})
}

// releaseSlot frees the member's slot under [Cohort.Parallel], if it holds one, so that the next client can start.
func (m *member) releaseSlot() {
	if m.slots != nil {
		<-m.slots
		m.slots = nil
	}
}

// Connections returns the clients' open TCP connections, whether or not a broker has accepted them. An error has the
// same meaning as for [Population.Take].
func (p *Population) Connections() ([]Connection, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var connections []Connection
	for _, c := range p.cohorts {
		connections = slices.Grow(connections, len(c.members))
		for m := range c.connections() {
			if m.client == nil {
				continue
			}
			if r := m.client.record(); r.Connect > 0 && r.Ended.IsZero() {
				connections = append(connections, Connection{r.Local, m.target})
			}
		}
	}
	return connections, p.err
}
