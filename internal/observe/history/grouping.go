package history

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// The keys that connections can be grouped by.
const (
	ByPrincipal = "principal"
	BySubnet    = "subnet"
	BySoftware  = "software"
	ByListener  = "listener"
	ByAddress   = "address"
	ByClientID  = "client-id"
	ByReason    = "reason" // of closed connections
	ByCause     = "cause"  // of closed connections
)

// The prefix lengths by which addresses are grouped unless others are given.
const (
	PrefixBits4 = 24
	PrefixBits6 = 64
)

// Grouping puts connections into groups. Names are truncated as in a broker's history, so that a client's open and closed connections
// fall into one group.
type Grouping struct {
	Key  string
	Name func(*Row) string
	// Identified says that a filter selects a principal or software, which a refused socket does not have.
	Identified bool
}

// NewGrouping reads the values of --group-by and --subnet-prefix. subnets is called only if its result is needed.
func NewGrouping(key, prefixes string, closed bool, subnets func() []target.Subnet) (g *Grouping, err error) {
	g = &Grouping{Key: key}
	switch key {
	case ByPrincipal:
		g.Name = principal
	case BySoftware:
		g.Name = func(r *Row) string {
			if r.SoftwareName == "" || r.SoftwareVersion == "" {
				return protocol.Truncate(r.SoftwareName)
			}
			return protocol.Truncate(r.SoftwareName) + "/" + protocol.Truncate(r.SoftwareVersion)
		}
	case ByListener:
		g.Name = func(r *Row) string { return r.ListenerName }
	case ByAddress:
		g.Name = func(r *Row) string { return textfmt.ShortAddress(r.ClientAddress) }
	case ByClientID:
		g.Name = func(r *Row) string { return protocol.Truncate(r.Client()) }
	case BySubnet:
		g.Name, err = bySubnet(prefixes, subnets)
	case ByReason:
		g.Name = func(r *Row) string { return r.End.Reason }
	case ByCause:
		g.Name = func(r *Row) string { return cmp.Or(r.End.Failure, new(protocol.ConnectionFailure)).Cause }
	default:
		err = fmt.Errorf("--group-by: invalid key %q: use principal, subnet, address, client-id, software or listener, "+
			"or with --closed reason or cause", key)
	}
	if !closed && (key == ByReason || key == ByCause) {
		err = fmt.Errorf("--group-by %s needs connections list --closed", key)
	}
	return g, err
}

func principal(r *Row) string {
	if kind, name, ok := strings.Cut(r.Principal, ":"); ok && protocol.Truncate(name) != name {
		return kind + ":" + protocol.Truncate(name)
	}
	return r.Principal
}

// seesRefusals reports whether refusals can be attributed to a group. A refused socket has no principal, client ID or software.
func (g *Grouping) seesRefusals(name string) bool {
	return !g.Identified && (name == "" || g.Key != ByPrincipal && g.Key != ByClientID && g.Key != BySoftware)
}

func bySubnet(prefixes string, subnets func() []target.Subnet) (func(*Row) string, error) {
	bits := [2]int{PrefixBits4, PrefixBits6}
	var known []target.Subnet
	var parts []string
	if prefixes == "" {
		known = subnets()
	} else if parts = strings.Split(prefixes, ","); len(parts) > len(bits) {
		return nil, fmt.Errorf("--subnet-prefix: too many values in %q: give one prefix length for IPv4 and one for IPv6", prefixes)
	}
	for i, part := range parts {
		most := [2]int{32, 128}[i]
		n, err := strconv.Atoi(strings.TrimPrefix(strings.TrimSpace(part), "/"))
		if err != nil || n < 0 || n > most {
			return nil, fmt.Errorf("--subnet-prefix: invalid prefix length %q: use 0 to %d", part, most)
		}
		bits[i] = n
	}
	return func(r *Row) string { return target.SubnetIn(r.ClientAddress, known, bits) }, nil
}
