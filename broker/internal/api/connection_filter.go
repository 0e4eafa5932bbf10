package api

import (
	"net/netip"
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/network"
)

// connectionPrincipal returns the principal that listings show for a connection, as Type:name, and the type alone. The
// principal normally comes from the last completed authentication. On an SSL listener, it is ANONYMOUS during the TLS
// handshake. Both results are empty before the first SASL authentication, and if no rule maps the certificate's
// subject.
func connectionPrincipal(conn *network.Conn) (full, kind string) {
	return joinPrincipal(principalParts(conn, conn.Identity()))
}

// principalParts returns the result of [connectionPrincipal] as type and name, for a connection with the identity id.
func principalParts(conn *network.Conn, id *network.Identity) (kind, name string) {
	if id.Type != "" {
		return id.Type, id.Name
	}
	return defaultPrincipal(conn.Listener(), conn.State() != nil)
}

// closedConnectionPrincipal is [connectionPrincipal] for a closed connection.
func closedConnectionPrincipal(conn *network.Closed) (full, kind string) {
	switch {
	case conn.Type != "":
		return joinPrincipal(conn.Type, conn.Name)
	case conn.Refused:
		return "", ""
	}
	return joinPrincipal(defaultPrincipal(conn.Listener, conn.Opened))
}

// defaultPrincipal returns the principal to show for a connection that has not been given a principal. opened is false
// while the TLS handshake is incomplete. During that time, the result is User and ANONYMOUS on a listener without SASL.
// In all other cases the result is empty.
func defaultPrincipal(l *network.Listener, opened bool) (kind, name string) {
	if l.Protocol.SASL() || opened {
		return "", ""
	}
	return userType, anonymous
}

// joinPrincipal returns the principal as Type:name, and its type. Both are "" if kind is "".
func joinPrincipal(kind, name string) (full, _ string) {
	if kind == "" {
		return "", ""
	}
	return kind + ":" + name, kind
}

// principalEquals reports whether full equals the result of [joinPrincipal], without allocating that string.
func principalEquals(full, kind, name string) bool {
	if kind == "" {
		return full == ""
	}
	afterType, ok := strings.CutPrefix(full, kind)
	return ok && strings.HasPrefix(afterType, ":") && afterType[1:] == name
}

// connFilter selects connections. A nil field matches every connection. Matching an open connection does not allocate.
type connFilter struct {
	principal      *string
	address        *netip.Prefix
	invalidAddress bool // the requested address is invalid, so nothing matches
	listener       *string
	protocol       *string
	software       *string
}

// matches reports whether an open connection matches every filter that is set.
func (f *connFilter) matches(conn *network.Conn) bool {
	if !f.matchesAddressAndListener(conn.Remote().Addr(), conn.Listener()) {
		return false
	}
	if f.software != nil {
		if id := conn.Identity(); id == nil || id.Software != *f.software {
			return false
		}
	}
	if f.principal == nil {
		return true
	}
	kind, name := principalParts(conn, conn.Identity())
	return principalEquals(*f.principal, kind, name)
}

// matchesAddressAndListener reports whether a connection matches the address, listener and security protocol filters.
func (f *connFilter) matchesAddressAndListener(remote netip.Addr, l *network.Listener) bool {
	if f.invalidAddress || f.address != nil && !f.address.Contains(remote.WithZone("")) {
		return false
	}
	return (f.listener == nil || l.Name == *f.listener) && (f.protocol == nil || l.Protocol.String() == *f.protocol)
}

// matchesClosed reports whether a closed connection matches the filter.
func (f *connFilter) matchesClosed(conn *network.Closed) bool {
	if !f.matchesAddressAndListener(conn.Remote.Addr(), conn.Listener) ||
		f.software != nil && conn.Software != *f.software {
		return false
	}
	full, _ := closedConnectionPrincipal(conn)
	return f.principal == nil || full == *f.principal
}

// upperOrNil returns an optional filter value in upper case, or nil if s is nil.
func upperOrNil(s *string) *string {
	if s == nil {
		return nil
	}
	u := strings.ToUpper(*s)
	return &u
}

// parseAddress parses an IP address in any notation and returns the prefix that contains only that address. It returns
// false if text is not an address.
func parseAddress(text string) (netip.Prefix, bool) {
	a, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Prefix{}, false
	}
	a = a.Unmap().WithZone("")
	return netip.PrefixFrom(a, a.BitLen()), true
}
