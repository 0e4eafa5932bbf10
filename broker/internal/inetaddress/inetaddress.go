// Package inetaddress resolves the hosts of connection limits and quotas as Java's InetAddress.getByName does. It
// accepts IPv4 and IPv6 literals in all of Java's spellings. A host name resolves to its first IPv4 address, or to its
// first address if it has no IPv4 address. The returned addresses have no zone, and are never IPv4-mapped IPv6
// addresses.
package inetaddress

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// lookupTimeout limits the lookup of one host name.
const lookupTimeout = 5 * time.Second

// ErrUnknownHost means that a host is neither an IP literal nor a name that resolves.
var ErrUnknownHost = errors.New("unknown host")

// Parse parses an IP literal, and reports whether it is valid. It accepts an IPv4 address of one to four decimal parts
// (127.1 is 127.0.0.1), or an IPv6 address with or without brackets. An empty host is 127.0.0.1.
func Parse(host string) (netip.Addr, bool) {
	if host == "" {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1}), true
	}
	if a, ok := parseV4(host); ok {
		return a, true
	}
	a, ok := acl.ParseJavaIPv6(host)
	return a.Unmap(), ok
}

// Resolve parses host if it is an IP literal, and looks it up otherwise. The error wraps [ErrUnknownHost] and names the
// host.
func Resolve(ctx context.Context, host string) (netip.Addr, error) {
	addr, _, err := ResolveAll(ctx, host)
	return addr, err
}

// ResolveAll is like [Resolve], but also returns the host's other addresses, which Java ignores.
func ResolveAll(ctx context.Context, host string) (chosen netip.Addr, others []netip.Addr, err error) {
	if a, ok := Parse(host); ok {
		return a, nil, nil
	}
	errUnknown := fmt.Errorf("%w: %s", ErrUnknownHost, host)
	if strings.ContainsAny(host, "[]:/* ") {
		return netip.Addr{}, nil, errUnknown
	}
	lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(lookupCtx, "ip", host)
	if err != nil || len(addrs) == 0 {
		return netip.Addr{}, nil, errUnknown
	}
	for i, a := range addrs {
		addrs[i] = a.Unmap().WithZone("")
	}
	firstIPv4 := slices.IndexFunc(addrs, netip.Addr.Is4)
	chosen = addrs[max(firstIPv4, 0)] // the first address if there is no IPv4 address
	slices.SortFunc(addrs, netip.Addr.Compare)
	others = slices.DeleteFunc(slices.Compact(addrs), func(a netip.Addr) bool { return a == chosen })
	return chosen, others, nil
}

// LeftOut formats the warning that a limit for a host name covers only the chosen address, and not the host's other
// addresses.
func LeftOut(host string, chosen netip.Addr, others []netip.Addr) string {
	names := make([]string, len(others))
	for i, a := range others {
		names[i] = a.String()
	}
	return fmt.Sprintf("%s has several addresses, and as in Kafka the limit covers only %s; left out: %s",
		host, chosen, strings.Join(names, ", "))
}

// parseV4 parses an IPv4 address of one to four decimal parts, as Java's IPAddressUtil.textToNumericFormatV4 does. Each
// part is one byte, except that the last part fills all remaining bytes: 10.258 is 10.0.1.2.
func parseV4(s string) (netip.Addr, bool) {
	const maxLength = len("255.255.255.255")
	parts := strings.Split(s, ".")
	if len(s) > maxLength || len(parts) > net.IPv4len {
		return netip.Addr{}, false
	}
	var octets [net.IPv4len]byte
	for i, part := range parts {
		value, ok := parseDecimal(part)
		isLast := i == len(parts)-1
		partBytes := 1
		if isLast {
			partBytes = net.IPv4len - i
		}
		if !ok || value >= 1<<(8*partBytes) {
			return netip.Addr{}, false
		}
		if !isLast {
			octets[i] = byte(value)
			continue
		}
		for j := len(octets) - 1; j >= i; j-- {
			octets[j] = byte(value)
			value >>= 8
		}
	}
	return netip.AddrFrom4(octets), true
}

// parseDecimal parses a non-empty string of ASCII digits. The caller limits its length, so n cannot overflow.
func parseDecimal(s string) (n uint64, ok bool) {
	for _, c := range []byte(s) {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + uint64(c-'0')
	}
	return n, s != ""
}
