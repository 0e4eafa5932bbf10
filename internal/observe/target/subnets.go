package target

import "net/netip"

// Subnet is a named address range of a lab.
type Subnet struct {
	Name     string
	Prefixes []netip.Prefix
}

// SubnetIn returns the prefix and name of the first of the subnets that contains address. If there is none, it returns
// the enclosing prefix of length bits[0] for IPv4 or bits[1] for IPv6.
func SubnetIn(address string, subnets []Subnet, bits [2]int) string {
	if a, err := netip.ParseAddr(address); err == nil {
		a = a.Unmap().WithZone("")
		for _, s := range subnets {
			for _, p := range s.Prefixes {
				if p.Contains(a) {
					return p.String() + " " + s.Name
				}
			}
		}
	}
	return enclosingPrefix(address, bits)
}

// enclosingPrefix returns the prefix that contains address, of length bits[0] for IPv4 or bits[1] for IPv6. It returns
// an invalid address unchanged.
func enclosingPrefix(address string, bits [2]int) string {
	a, err := netip.ParseAddr(address)
	if err != nil {
		return address
	}
	a = a.Unmap().WithZone("")
	n := bits[1]
	if a.Is4() {
		n = bits[0]
	}
	p, err := a.Prefix(n)
	if err != nil {
		return address
	}
	return p.String()
}
