package topology

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// resolveClientOrigin resolves a client group's source addresses, from either its "from" key or its "addresses" key.
func (r *resolver) resolveClientOrigin(path string, f *FileClients, c *Clients, lab *Lab) {
	switch {
	case len(f.Addresses) == 0 && r.isWritten(path+".addresses"):
		r.errorAt(path+".addresses", "addresses is empty: want addresses of one subnet, such as [10.1.0.5, 10.1.0.7*3]")
	case len(f.Addresses) == 0:
		r.resolveClientSource(path, f.From, c, lab)
	case f.From != "":
		r.errorAt(path+".addresses", "a group has from or addresses, not both")
	default:
		for i, text := range f.Addresses {
			if err := c.addAddress(text, f.App != "", lab); err != nil {
				r.errorAt(fmt.Sprintf("%s.addresses[%d]", path, i), "%v", err)
				return
			}
		}
	}
}

// addAddress parses one entry of the "addresses" key, ADDRESS or ADDRESS*N, and appends the address to c.Addresses once
// or N times. It stores no more addresses of a family than the group has clients. All entries must be in one subnet, and
// only applications can have both families.
func (c *Clients) addAddress(text string, isApp bool, lab *Lab) error {
	host, countText, repeated := strings.Cut(text, "*")
	address, err := netip.ParseAddr(strings.TrimSpace(host))
	count := 1
	if repeated && err == nil {
		count, err = strconv.Atoi(strings.TrimSpace(countText))
	}
	if err != nil || count < 1 || count > maxClients {
		return fmt.Errorf("invalid address %.100q: want ADDRESS, or ADDRESS*N with N from 1 to %d", text, maxClients)
	}
	i := slices.IndexFunc(lab.Subnets, func(s Subnet) bool {
		return slices.ContainsFunc(s.Prefixes, func(p netip.Prefix) bool { return p.Contains(address) })
	})
	k := slices.IndexFunc(c.origins, func(o Origin) bool { return o.From.Addr().Is6() == address.Is6() })
	switch {
	case i < 0:
		return fmt.Errorf("%s is not inside a subnet of the lab", address)
	case len(c.origins) > 0 && c.origins[0].Subnet != lab.Subnets[i].Name:
		return fmt.Errorf("%s differs from %s in its subnet: give it a group of its own", address, c.origins[0].From.Addr())
	case len(c.origins) > 0 && k < 0 && !isApp:
		return fmt.Errorf("%s differs from %s in its address family, and only an application has one address of each: "+
			"add app, or give it a group of its own", address, c.origins[0].From.Addr())
	case k < 0:
		k = len(c.origins)
		c.origins = append(c.origins, Origin{Subnet: lab.Subnets[i].Name, From: netip.PrefixFrom(address, address.BitLen())})
	}
	o := &c.origins[k]
	clientsWithoutAddress := min(c.Count, maxClients) - len(o.Addresses)
	for range min(count, clientsWithoutAddress) {
		o.Addresses = append(o.Addresses, address)
		c.Addresses = append(c.Addresses, address)
	}
	return nil
}
