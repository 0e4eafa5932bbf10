package serverconfig

import (
	"net/netip"
	"slices"
	"strings"
)

const ipv4StackProperty = "java.net.preferIPv4Stack"

// IPv4OnlyOption is the option with which a JVM opens no IPv6 socket.
const IPv4OnlyOption = "-D" + ipv4StackProperty + "=true"

// Families reports which address families a listener on a host serves. As in a JVM, "", 0.0.0.0 and :: all serve both.
// A host name stands for its IPv4 address. ipv4Only means that the process opens no IPv6 socket, because it has
// [IPv4OnlyOption] or its machine has no IPv6. It then cannot bind an IPv6 address at all.
func Families(host string, ipv4Only bool) (ipv4, ipv6 bool) {
	address, _ := netip.ParseAddr(host) // not valid for "" or a name
	address = address.Unmap()
	if address.Is6() && ipv4Only {
		return false, false
	}
	if host == "" || address.IsUnspecified() {
		return true, !ipv4Only
	}
	return !address.Is6(), address.Is6()
}

// HasIPv4OnlyOption reports whether the options of a JVM, separated by spaces, have [IPv4OnlyOption] in effect.
func HasIPv4OnlyOption(options string) bool {
	for _, option := range slices.Backward(strings.Fields(options)) {
		if value, found := strings.CutPrefix(strings.Trim(option, `"'`), "-D"+ipv4StackProperty+"="); found {
			return strings.EqualFold(value, "true")
		}
	}
	return false
}

// IsIPv4Only reports whether the file gives the broker's JVM [IPv4OnlyOption].
func (f *File) IsIPv4Only() bool { return f.resources.ipv4Only }

// ServesIPv6 reports whether a client listener is known to serve IPv6.
func ServesIPv6(c *Config) bool {
	written := strings.ToUpper(c.Properties[keyListeners])
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool {
		isUnknown := l.Host == "" && !strings.Contains(written, l.Name+"://:") // a placeholder, or no listeners are set
		_, ipv6 := Families(l.Host, c.resources.ipv4Only)
		return ipv6 && !isUnknown
	})
}
