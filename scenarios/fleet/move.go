package fleet

import "net/netip"

// Move gives a host other addresses in the groups that run. Each later attempt to connect to it by name uses them: the clients do not
// cache names. Open connections stay, and attempts that have none yet end.
func (p *Population) Move(host Host) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.cohorts {
		c.moved.Store(host.Name, host.Addresses)
		for m := range c.connections() {
			if m.client != nil && m.target.Name == host.Name && m.client.record().Connect == 0 {
				m.client.sock.interrupt()
			}
		}
	}
}

// located returns a target at the address that its name has now.
func (m *member) located(target Target) Target {
	moved, ok := m.cohort.moved.Load(target.Name)
	if !ok || target == m.byAddress {
		return target
	}
	addresses, _ := moved.([]netip.Addr)
	for _, a := range addresses {
		if a.Is6() == target.Address.Addr().Is6() {
			return Target{Name: target.Name, Address: netip.AddrPortFrom(a, target.Address.Port())}
		}
	}
	return target
}

// resolve finds a broker by what it advertises, and remembers if that is an address, which no move changes.
func (m *member) resolve(host string, port uint16, current netip.Addr) Target {
	target := m.cohort.resolve(host, port, current)
	m.byAddress = Target{}
	if _, err := netip.ParseAddr(host); err == nil {
		m.byAddress = target
	}
	return target
}
