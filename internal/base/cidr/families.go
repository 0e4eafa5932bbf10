package cidr

import "net/netip"

// Families is a set of address families. The zero value is empty.
type Families struct{ IPv4, IPv6 bool } //nolint:recvcheck // the results of functions are asked too

// Add adds the family of an address. It ignores an invalid address.
func (f *Families) Add(a netip.Addr) { f.AddAll(Families{IPv4: a.Is4(), IPv6: a.Is6()}) }

// AddAll adds the families of another set.
func (f *Families) AddAll(other Families) {
	f.IPv4 = f.IPv4 || other.IPv4
	f.IPv6 = f.IPv6 || other.IPv6
}

// Has reports whether the set has the family of an address.
func (f Families) Has(a netip.Addr) bool {
	if a.Is6() {
		return f.IPv6
	}
	return f.IPv4 && a.Is4()
}

// Both reports whether the set has IPv4 and IPv6.
func (f Families) Both() bool { return f.IPv4 && f.IPv6 }

// FamilyName returns "IPv4" or "IPv6".
func FamilyName(isIPv6 bool) string {
	if isIPv6 {
		return "IPv6"
	}
	return "IPv4"
}
