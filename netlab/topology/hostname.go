package topology

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// readsAsAddress reports whether the C library or Java would parse a name as an IPv4 address instead of looking it up.
// Node names have no dots, so the only such form is a single 32-bit number in decimal, octal or hexadecimal. Java also
// parses up to 15 digits with leading zeros as decimal.
func readsAsAddress(name string) bool {
	fits := func(digits string, base int) bool {
		_, err := strconv.ParseUint(digits, base, 32)
		return err == nil
	}
	if hex, ok := strings.CutPrefix(strings.ToLower(name), "0x"); ok {
		return fits(hex, 16)
	}
	isOctal := strings.HasPrefix(name, "0") && fits(name, 8)
	isDecimal := len(name) <= len("255.255.255.255") && fits(name, 10)
	return isOctal || isDecimal
}

// numericNameMessage returns the message for a node name that clients would parse as an IPv4 address.
func numericNameMessage(name string) string {
	return fmt.Sprintf(
		"clients read the name %q as an IPv4 address, so they cannot reach the node by name: use a name such as %q",
		name, "node"+name,
	)
}

// checkHostNames rejects brokers that no client could use, because they advertise only a name that is parsed as an IP
// address. A lab with expectations is accepted, because "brokerlab check" connects without resolving names.
func (r *resolver) checkHostNames(lab *Lab) {
	hasExplicitHost := func(l Listener) bool { return !serverconfig.Wildcard(l.Host) }
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		usable := !n.Serves() || len(n.Expose) > 0 || n.Config["advertised.listeners"] != "" ||
			slices.ContainsFunc(n.Listeners, hasExplicitHost)
		if readsAsAddress(n.Name) && !usable && len(lab.Expect) == 0 {
			r.errorAt("nodes."+n.Name, "%s", numericNameMessage(n.Name))
		}
	}
}

// NameWarnings returns a warning for each node that programs in the lab cannot reach by its name.
func (l *Lab) NameWarnings() []string {
	var warnings []string
	for i := range l.Nodes {
		if name := l.Nodes[i].Name; readsAsAddress(name) {
			warnings = append(warnings, numericNameMessage(name))
		}
	}
	return warnings
}
