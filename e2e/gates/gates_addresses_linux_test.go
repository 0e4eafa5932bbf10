package gates

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// gateAddress is the IPv4 address of a group behind NAT.
const gateAddress = "10.1.0.7"

// gateFamily holds a generated file's addresses of one family.
type gateFamily struct {
	dc, ops, office string // the ranges of the subnets
	everyone        string // the range of all addresses
	nat, natRange   string // the address of a group behind NAT
	neighbour       string // an address in dc that no client has
	broker          string // as the host of a listener
}

var (
	gateIPv4 = gateFamily{
		dc: "10.1.0.0/24", ops: "10.2.0.0/24", office: "10.3.0.0/24", everyone: "0.0.0.0/0",
		nat: gateAddress, natRange: gateAddress + "/32", neighbour: "10.1.0.8", broker: "192.0.2.10",
	}
	gateIPv6 = gateFamily{
		dc: "fd00:1::/64", ops: "fd00:2::/64", office: "fd00:3::/64", everyone: "::/0",
		nat: "fd00:1::7", natRange: "fd00:1::7/128", neighbour: "fd00:1::8", broker: "[fd00:9::10]",
	}
)

func (f gateFamily) other() gateFamily {
	if f == gateIPv4 {
		return gateIPv6
	}
	return gateIPv4
}

// gateFamilies are those of all subnets, in the order of their prefixes.
type gateFamilies []gateFamily

// each returns a value for each family.
func (all gateFamilies) each(valueOf func(gateFamily) string) []string {
	values := make([]string, len(all))
	for i := range all {
		values[i] = valueOf(all[i])
	}
	return values
}

// list returns a YAML list with a value for each family.
func (all gateFamilies) list(valueOf func(gateFamily) string) string {
	return "[" + joinEntries(all.each(func(f gateFamily) string { return strconv.Quote(valueOf(f)) })...) + "]"
}

// overrides returns a value of max.connections.per.ip.overrides with a limit for the group's address in each family.
func (all gateFamilies) overrides(limit string) string {
	return strconv.Quote(strings.Join(all.each(func(f gateFamily) string { return f.nat + ":" + limit }), ","))
}

// drawFamilies makes the subnets dual-stack for half of the seeds, and for all whose change is about one family.
func (g *gate) drawFamilies() {
	g.families = gateFamilies{gateIPv4}
	if !g.isAboutFamily() && g.oneIn(2) {
		return
	}
	g.families = append(g.families, gateIPv6)
	if g.oneIn(2) {
		slices.Reverse(g.families)
	}
	if g.group.client.isJava() {
		g.group.prefersIPv6 = harness.Pick(g.rand, "", "false", "true", "true")
	}
}

func (g *gate) isAboutFamily() bool { return strings.HasPrefix(g.kind, "family-") }
func (g *gate) isDualStack() bool   { return len(g.families) > 1 }

// drawsFamily reports whether the group takes either family at random for each connection.
func (g *gate) drawsFamily() bool {
	return g.isDualStack() && g.group.client.isApp() && !g.group.client.isJava()
}

// usedFamilies returns the families in which the group can connect.
func (g *gate) usedFamilies() gateFamilies {
	switch client := g.group.client; {
	case client.isJava() && g.group.prefersIPv6 == "true":
		return gateFamilies{gateIPv6}
	case client.isJava():
		return gateFamilies{gateIPv4}
	case !client.isApp() && g.group.count == 1:
		return g.families[:1]
	default:
		return g.families
	}
}

// moveBehindNAT gives all clients of the group one address in each family.
func (g *gate) moveBehindNAT() {
	switch {
	case !g.isDualStack():
		g.group.origin = "from: " + gateAddress
	case g.group.client.isApp() && g.oneIn(2):
		g.group.origin = "addresses: " + g.families.list(func(f gateFamily) string { return f.nat })
	default:
		g.group.hasNATSubnet = true
	}
}

// fillEachAddress is moveBehindNAT with as many clients for each address that the group uses as it had in all.
func (g *gate) fillEachAddress() {
	g.moveBehindNAT()
	g.group.count *= len(g.usedFamilies())
}

// addSubnet adds a subnet with a range of each family, and these keys.
func (g *gate) addSubnet(name string, rangeOf func(gateFamily) string, keys ...string) {
	subnet := flowMap("cidr: "+g.families.list(rangeOf), joinEntries(keys...))
	g.file.subnets = append(g.file.subnets, fmt.Sprintf("%s: %s", name, subnet))
}
