package aclimpact

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
)

// unnamedZone stands for the zones that no ACL names.
const unnamedZone = "unnamed zone"

// namedZones returns the zones to try for each link-local IPv6 address that is the exact host of an ACL. The keys have no zone.
func namedZones(policies ...*audit.Policy) map[netip.Addr][]string {
	zones := map[netip.Addr][]string{}
	for _, p := range policies {
		for _, b := range p.Rules {
			a, err := netip.ParseAddr(b.Host)
			if err != nil || !a.Is6() || !a.IsLinkLocalUnicast() {
				continue
			}
			plain := a.WithZone("")
			for _, zone := range []string{unnamedZone, a.Zone()} {
				if !slices.Contains(zones[plain], zone) {
					zones[plain] = append(zones[plain], zone)
				}
			}
		}
	}
	return zones
}

// dependsOnZone reports whether a client would lose something else if its address had one of the zones.
func (l *losses) dependsOnZone(principal string, a netip.Addr, zones []string) bool {
	same := func(x, y audit.Change) bool { return x.Resource == y.Resource && slices.Equal(x.Denied, y.Denied) }
	return slices.ContainsFunc(zones, func(zone string) bool {
		return !slices.EqualFunc(l.group(principal, a).Losses, l.group(principal, a.WithZone(zone)).Losses, same)
	})
}
