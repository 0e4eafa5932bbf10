package reproduce

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// What the clients may take of a lab file, whose limits are 512 KiB and 10,000 lines.
const (
	maxGroups      = 2000
	maxClientBytes = 440 << 10
)

// fitsFile reports whether the groups and subnets of some clients fit a lab file. subnet gives the subnet of an address.
func fitsFile(clients []replayed, subnet func(netip.Addr) int) bool {
	const line, longestName, separator = 115, 40, 8
	groups, listed, prefixes := map[groupKey]bool{}, map[replayed]bool{}, map[netip.Prefix]bool{}
	size := 0
	for _, c := range clients {
		if key := (groupKey{c.profile, subnet(c.address)}); !groups[key] {
			groups[key] = true
			size += line + 3*min(len(c.principal)+separator, longestName) + len(c.listener) + len(c.software)
		}
		if !listed[c] {
			listed[c] = true
			size += len(c.address.String()) + separator
		}
		if p := block(c.address, true); !prefixes[p] {
			prefixes[p] = true
			size += len(p.String()) + separator
		}
	}
	return len(groups) <= maxGroups && size <= maxClientBytes
}

func oneSubnet(netip.Addr) int { return 0 }

// fit reduces the clients to what the limits and a lab file allow. It drops whole brokers first, the least busy one first, so that
// the broker that restarts keeps its load.
func (r *replayer) fit() {
	slices.SortFunc(r.clients, func(a, b replayed) int { return cmp.Or(a.compare(b.profile), a.address.Compare(b.address)) })
	total, brokers := len(r.clients), r.busiest()
	all := len(brokers)
	for len(brokers) > 1 && (len(brokers) > r.MaxBrokers || len(r.clients) > r.MaxClients || !fitsFile(r.clients, oneSubnet)) {
		last := brokers[len(brokers)-1]
		brokers, r.clients = brokers[:len(brokers)-1], slices.DeleteFunc(r.clients, func(c replayed) bool { return c.broker == last })
	}
	r.noteCount(all-len(brokers), "the least busy brokers (%d of %d) and their connections (%d) are left out, to stay within %d brokers (--max-brokers), "+
		"%d clients (--max-clients) and the size of a lab file", all, total-len(r.clients), r.MaxBrokers, r.MaxClients)
	whole := r.clients
	for n, groups := min(len(whole), r.MaxClients), maxGroups; ; n, groups = max(n*9/10, 1), max(groups*9/10, 1) {
		if r.clients = sample(whole, n, groups); fitsFile(r.clients, oneSubnet) || n == 1 {
			break
		}
	}
	if len(r.clients) < len(whole) {
		r.note("the scenario has a proportional sample of %d of the %d connections of %s, with %d of their %d principals, to stay within "+
			"%d clients (--max-clients) and the size of a lab file. Connection limits are not scaled", len(r.clients), len(whole),
			r.Snapshot.Brokers[brokers[0]], countPrincipals(r.clients), countPrincipals(whole), r.MaxClients)
	}
}

func (p profile) compare(o profile) int {
	return cmp.Or(cmp.Compare(p.principal, o.principal), cmp.Compare(p.listener, o.listener), cmp.Compare(p.software, o.software), p.broker-o.broker)
}

// load returns the number of clients of each broker.
func (r *replayer) load() map[int]int {
	load := map[int]int{}
	for _, c := range r.clients {
		load[c.broker]++
	}
	return load
}

// busiest returns the brokers that have clients, the busiest first.
func (r *replayer) busiest() []int {
	load := r.load()
	return slices.SortedFunc(maps.Keys(load), func(a, b int) int { return cmp.Or(load[b]-load[a], a-b) })
}

func countPrincipals(clients []replayed) int {
	all := map[string]bool{}
	for _, c := range clients {
		all[c.principal] = true
	}
	return len(all)
}

// sample returns at most n of the sorted clients, of the largest profiles. Each of those keeps one client, and its share of the rest.
func sample(clients []replayed, n, profiles int) []replayed {
	var runs [][]replayed
	for start, i := 0, 1; i <= len(clients); i++ {
		if i == len(clients) || clients[i].profile != clients[start].profile {
			runs, start = append(runs, clients[start:i]), i
		}
	}
	if len(clients) <= n && len(runs) <= profiles {
		return clients
	}
	slices.SortStableFunc(runs, func(a, b []replayed) int { return len(b) - len(a) })
	runs = runs[:min(len(runs), profiles, n)]
	rest := 0
	for _, run := range runs {
		rest += len(run) - 1
	}
	room := min(n-len(runs), rest)
	var kept []replayed
	for _, run := range runs {
		share := 0
		if rest > 0 {
			share = room * (len(run) - 1) / rest
		}
		room, rest = room-share, rest-(len(run)-1)
		for i := range share + 1 {
			kept = append(kept, run[i*len(run)/(share+1)])
		}
	}
	return kept
}
