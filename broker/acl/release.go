package acl

import "strings"

// inertSuffix makes a CIDR host unparsable. An ACL with such a host matches nobody and still counts for its resource.
const inertSuffix = " (no match before Kafka 4.4)"

// WithoutCIDRMatching returns ACLs that this package, and package audit, evaluate as Kafka before 4.4 evaluates the given ones.
//
// Those releases compare a host as text, so a CIDR host matches nobody. The ACL cannot simply be dropped, because it still
// disables allow.everyone.if.no.acl.found for its resource. It is kept with a marked host instead.
//
// The result has the same length and order as the input, which is not modified. Use it only for evaluation:
// [Binding.AsStored] returns an ACL of the result as the cluster stores it.
func WithoutCIDRMatching(bindings []Binding) []Binding {
	all := make([]Binding, len(bindings))
	for i, b := range bindings {
		if IsCIDR(b.Host) && !isInert(b.Host) {
			b.Host += inertSuffix
		}
		all[i] = b
	}
	return all
}

// AsStored undoes [WithoutCIDRMatching] for one ACL. Any other ACL is returned unchanged.
func (b Binding) AsStored() Binding {
	if isInert(b.Host) {
		b.Host = strings.TrimSuffix(b.Host, inertSuffix)
	}
	return b
}

func isInert(host string) bool { return IsCIDR(host) && strings.HasSuffix(host, inertSuffix) }

// CountCIDR returns the number of ACLs whose host is a valid CIDR range. Only those behave differently before Kafka 4.4.
func CountCIDR(bindings []Binding) (n int) {
	for _, b := range bindings {
		if b.HasRange() {
			n++
		}
	}
	return n
}

// HasRange reports whether the host is a valid CIDR range.
func (b Binding) HasRange() bool {
	if !IsCIDR(b.Host) {
		return false
	}
	_, err := ParseCIDR(b.Host)
	return err == nil
}
