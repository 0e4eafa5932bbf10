package fleet

import "net/netip"

// Move changes the addresses of a host for all running groups, as a DNS change does. The clients do not cache names, so
// each later attempt to connect to the host by name uses the first new address in the client's address family.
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

// resolve returns the target for a broker's advertised host and port, in the address family of currentAddr.
func (m *member) resolve(host string, port uint16, currentAddr netip.Addr) Target {
	target := m.cohort.resolve(host, port, currentAddr)
	m.noteAdvertised(host, target)
	return target
}

// noteAdvertised remembers a target if its advertised host is an IP address, so that [Population.Move] does not affect it.
func (m *member) noteAdvertised(host string, target Target) {
	m.literalTarget = Target{}
	if _, err := netip.ParseAddr(host); err == nil {
		m.literalTarget = target
	}
}
