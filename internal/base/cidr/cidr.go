// Package cidr provides the operations on CIDR ranges that net/netip lacks. It is used for ACL hosts and lab subnets.
package cidr

import "net/netip"

// Last returns the highest address of p.
func Last(p netip.Prefix) netip.Addr {
	b := p.Addr().As16()
	for i, free := 15, p.Addr().BitLen()-p.Bits(); free > 0; i, free = i-1, free-8 {
		b[i] |= 0xff >> max(8-free, 0)
	}
	if p.Addr().Is4() {
		return netip.AddrFrom4([4]byte(b[12:]))
	}
	return netip.AddrFrom16(b)
}
