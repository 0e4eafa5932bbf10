package fleet

import "net/netip"

// Move changes the addresses of a host for all running groups, as a DNS change does. Later attempts to connect to the
// host by name use its first new address of the same address family, because the clients do not cache names.
// Established connections stay open, and attempts that are still in the TCP handshake are aborted.
func (p *Population) Move(host Host) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.cohorts {
		c.movedHosts.Store(host.Name, host.Addresses)
		for m := range c.connections() {
			if m.client != nil && m.target.Name == host.Name && m.client.record().Connect == 0 {
				m.client.sock.interrupt()
			}
		}
	}
}

// applyMove returns the target with the address that [Population.Move] has given its host. It returns the target
// unchanged if the host has not moved, has no new address of the same family, or was advertised as an IP address.
func (m *member) applyMove(target Target) Target {
	moved, ok := m.cohort.movedHosts.Load(target.Name)
	if !ok || target == m.literalTarget {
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

// resolve returns the target for a broker's advertised host and port, in the same address family as the current
// parameter. If the host is an IP address, resolve remembers the target, so that [Population.Move] does not affect it.
func (m *member) resolve(host string, port uint16, current netip.Addr) Target {
	target := m.cohort.resolve(host, port, current)
	m.literalTarget = Target{}
	if _, err := netip.ParseAddr(host); err == nil {
		m.literalTarget = target
	}
	return target
}
