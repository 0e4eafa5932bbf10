package fleet

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Origin is one of the networks that the clients of a [Cohort] come from.
type Origin struct {
	// Source creates the sockets. From describes it to a worker process.
	Source Source      `json:"-"`
	From   *SourceSpec `json:"from,omitempty"`
	// Addresses, if there are any, are used in turn instead of those of Source.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// FirstAddress is the index of the first client's address.
	FirstAddress int `json:"firstAddress,omitempty"`
	// Targets are the cohort's listeners, in the origin's address family.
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

// assignment selects the clients of a cohort that one process runs: those with the numbers First, First+Of, First+2*Of
// and so on. The zero value selects all.
type assignment struct{ First, Of int }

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
	group   *preparedGroup // the cohort's group, with the source and first address of one origin
	targets []Target
	groups  sync.Map // caches the result of groupFor for each Target
}

// groupFor returns a copy of the route's group with the address and the TLS server name of target.
func (r *route) groupFor(target Target) *preparedGroup {
	known, ok := r.groups.Load(target)
	if !ok {
		g := *r.group
		g.Target, g.config = target.Address, g.tlsFor(cmp.Or(g.TLS.ServerName, target.Name,
			target.Address.Addr().String()))
		known, _ = r.groups.LoadOrStore(target, &g)
	}
	return known.(*preparedGroup) //nolint:forcetypeassert // nothing else is stored
}

// routes returns one route for each origin. Origins get consecutive clients, which take the targets in turn, so that
// every origin reaches every target.
func (c *cohortState) routes() []route {
	if len(c.Origins) == 0 {
		return []route{{group: c.prepared, targets: c.Targets}}
	}
	all := make([]route, len(c.Origins))
	for i := range c.Origins {
		o, g := &c.Origins[i], *c.prepared
		// The lowest client number that Population.start assigns to this route.
		first := (i*c.Count + len(all) - 1) / len(all)
		g.source, g.FirstAddress = o.Source, o.FirstAddress-first
		if len(o.Addresses) > 0 {
			g.source = listedSource{o.Source, o.Addresses}
		}
		all[i].group, all[i].targets = &g, o.Targets
	}
	return all
}

// firstTarget returns the address of the cohort's first target, which is invalid if it has none.
func (c *Cohort) firstTarget() netip.AddrPort {
	targets := c.Targets
	if len(c.Origins) > 0 {
		targets = c.Origins[0].Targets
	}
	if len(targets) == 0 {
		return c.Target
	}
	return targets[0].Address
}

// followsLeaders reports whether the clients can resolve a broker's advertised address, which they need to follow a
// leader.
func (c *Cohort) followsLeaders() bool { return c.Resolve != nil || len(c.Hosts) > 0 }

// resolve returns the target for a broker's advertised host and port, in the address family of current. If it finds no
// address, the target has only a name.
func (c *Cohort) resolve(host string, port uint16, current netip.Addr) Target {
	unknown := Target{Name: net.JoinHostPort(host, strconv.Itoa(int(port)))}
	if c.Resolve != nil {
		if target, ok := c.Resolve(host, port); ok {
			return target
		}
		return unknown
	}
	literal, _ := netip.ParseAddr(host) // invalid if host is a name
	for _, h := range c.Hosts {
		for _, a := range h.Addresses {
			if (a == literal || strings.EqualFold(h.Name, host)) && a.Is6() == current.Is6() {
				return Target{Name: h.Name, Address: netip.AddrPortFrom(a, port)}
			}
		}
	}
	if literal.IsValid() && literal.Is6() == current.Is6() && literal.Zone() == "" {
		return Target{Address: netip.AddrPortFrom(literal, port)}
	}
	return unknown
}

// launch arranges for the cohort's members to start when they are due, within the limit of [Cohort.Parallel]. The
// caller holds the population's lock.
func (p *Population) launch(c *cohortState) {
	members := c.members
	if c.Parallel <= 0 {
		for _, m := range members {
			m.timer.Reset(time.Until(m.due))
		}
		return
	}
	const never = 100 * 365 * 24 * time.Hour
	for _, m := range members {
		m.waitingSince = m.waitingSince.Add(never) // a member does not count as waiting until it has a slot
	}
	slots := make(chan struct{}, max(c.assignment.count(c.Parallel), 1))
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
	})
}

// releaseSlot frees the member's slot under [Cohort.Parallel], so that the next client can start. Only the first call
// has an effect.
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
	var all []Connection
	for _, c := range p.cohorts {
		for m := range c.connections() {
			if m.client == nil {
				continue
			}
			if r := m.client.record(); r.Connect > 0 && r.Ended.IsZero() {
				all = append(all, Connection{r.Local, m.target})
			}
		}
	}
	return all, p.err
}
