package kafkalimits

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// usualAddresses is the number of addresses that DescribeLimits returns by default.
const usualAddresses = 10

// addresses returns the busiest of the client addresses that have connections or a limit of their own, and the number of all. A host
// name has its own row, without usage: the broker resolved it with its own resolver, at another time. The name may
// stand for any address, so the limit of an address without its own override is then unknown.
func (d *description) addresses() (rows []protocol.DescribeLimitsResponseAddress, count int32) {
	most, rate := d.limit(MaxPerIP, protocol.ScopeAddress, "", Unknown), d.defaultIPRate()
	blank := protocol.DescribeLimitsResponseAddress{
		Connections: Unknown, Max: most.Value, MaxSource: most.Source, MaxSetBy: most.SetBy,
		Rate: rate.Value, RateSource: rate.Source, InUseRate: math.NaN(),
	}
	if slices.ContainsFunc(d.configs.Overrides(), func(o HostLimit) bool { return IsHostName(o.Host) }) {
		blank.Max, blank.MaxSource, blank.MaxSetBy = Unknown, SourceUnknown, ""
	}
	byHost := map[string]*protocol.DescribeLimitsResponseAddress{}
	row := func(host string) *protocol.DescribeLimitsResponseAddress {
		r := blank
		if r.Address = host; addrOf(host).IsValid() {
			r.Address, r.Connections = acl.HostText(addrOf(host)), d.usage.from(addrOf(host))
		}
		if byHost[r.Address] == nil {
			byHost[r.Address] = &r
		}
		return byHost[r.Address]
	}
	for _, addr := range d.usage.addresses() {
		row(addr.String())
	}
	for _, o := range d.configs.Overrides() {
		r := row(o.Host)
		r.Max, r.MaxSource, r.MaxSetBy = int64(o.Value), d.configs.Source(PerIPOverrides), PerIPOverrides
	}
	for _, q := range d.rates {
		if q.Host != "" {
			r := row(q.Host)
			r.Rate, r.RateSource, r.RateOwn = int64(q.Value), protocol.SourceClientQuota, true
		}
	}
	for r := range maps.Values(byHost) {
		if d.selects(addrOf(r.Address)) {
			rows = append(rows, *r)
		}
	}
	slices.SortFunc(rows, func(a, b protocol.DescribeLimitsResponseAddress) int {
		return cmp.Or(cmp.Compare(rank(&b), rank(&a)), addrOf(a.Address).Compare(addrOf(b.Address)), cmp.Compare(a.Address, b.Address))
	})
	return rows[:min(len(rows), int(cmp.Or(d.filter.Addresses, usualAddresses)))], int32(len(rows))
}

// rank puts host names first, because their limit may be that of any row below.
func rank(r *protocol.DescribeLimitsResponseAddress) int64 {
	if IsHostName(r.Address) {
		return math.MaxInt64
	}
	return r.Connections
}

// IsHostName reports whether the address of a row is a host name, which was not resolved.
func IsHostName(address string) bool { return !addrOf(address).IsValid() }

// addrOf is invalid for a host name.
func addrOf(host string) netip.Addr {
	addr, _ := netip.ParseAddr(strings.Trim(host, "[]"))
	return addr.Unmap().WithZone("")
}

// selects applies the address filter. A host name may stand for any address, so it passes.
func (d *description) selects(addr netip.Addr) bool {
	if d.filter.Address == nil || !addr.IsValid() {
		return true
	}
	if prefix, err := netip.ParsePrefix(*d.filter.Address); err == nil {
		return prefix.Contains(addr) || prefix.Addr().Is4In6() && prefix.Contains(netip.AddrFrom16(addr.As16()))
	}
	return addr == addrOf(*d.filter.Address)
}
