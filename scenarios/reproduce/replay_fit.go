package reproduce

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// The part of a lab file that the clients may use. The file's own limits are 512 KiB and 10,000 lines.
const (
	maxGroups      = 2000
	maxClientBytes = 440 << 10
)

// fitsFile estimates whether the groups and subnets of the clients fit in a lab file. subnet returns the subnet index
// of an address.
func fitsFile(clients []replayClient, subnet func(netip.Addr) int) bool {
	const groupLineBytes, longestName, separator = 115, 40, 8
	groups, listed, prefixes := map[groupKey]bool{}, map[replayClient]bool{}, map[netip.Prefix]bool{}
	size := 0
	for _, c := range clients {
		if key := (groupKey{c.profile, subnet(c.address)}); !groups[key] {
			groups[key] = true
			size += groupLineBytes + 3*min(len(c.principal)+separator, longestName) + len(c.listener) + len(c.software)
		}
		if !listed[c] {
			listed[c] = true
			size += len(c.address.String()) + separator
		}
		if p := addressBlock(c.address, true); !prefixes[p] {
			prefixes[p] = true
			size += len(p.String()) + separator
		}
	}
	return len(groups) <= maxGroups && size <= maxClientBytes
}

// oneSubnet is an argument for fitsFile that puts all addresses in the same subnet.
func oneSubnet(netip.Addr) int { return 0 }

// reduceToFit reduces the clients to what MaxBrokers, MaxClients and the size of a lab file allow. It drops whole
// brokers first, starting with the least busy, so that the broker that restarts keeps its load. If that is not enough,
// it takes a sample of the last broker's clients.
func (r *replayPlanner) reduceToFit() {
	slices.SortFunc(r.clients, func(a, b replayClient) int {
		return cmp.Or(a.compare(b.profile), a.address.Compare(b.address))
	})
	total, brokers := len(r.clients), r.brokersByLoad()
	brokerCount := len(brokers)
	for len(brokers) > 1 && (len(brokers) > r.MaxBrokers || len(r.clients) > r.MaxClients ||
		!fitsFile(r.clients, oneSubnet)) {
		last := brokers[len(brokers)-1]
		brokers, r.clients = brokers[:len(brokers)-1], slices.DeleteFunc(r.clients, func(c replayClient) bool {
			return c.broker == last
		})
	}
	r.noteCount(brokerCount-len(brokers), "the least busy brokers (%d of %d) and their connections (%d) are left out, to stay within %d brokers (--max-brokers), "+
		"%d clients (--max-clients) and the size of a lab file", brokerCount, total-len(r.clients),
		r.MaxBrokers, r.MaxClients)
	unsampled := r.clients
	for n, groups := min(len(unsampled), r.MaxClients), maxGroups; ; n, groups = max(n*9/10, 1), max(groups*9/10, 1) {
		if r.clients = sampleClients(unsampled, n, groups); fitsFile(r.clients, oneSubnet) || n == 1 {
			break
		}
	}
	if len(r.clients) < len(unsampled) {
		r.addNote("the scenario has a proportional sample of %d of the %d connections of %s, with %d of their %d principals, to stay within "+
			"%d clients (--max-clients) and the size of a lab file. Connection limits are not scaled", len(r.clients), len(unsampled),
			r.Snapshot.Brokers[brokers[0]], countPrincipals(r.clients), countPrincipals(unsampled), r.MaxClients)
	}
}

func (p profile) compare(o profile) int {
	return cmp.Or(cmp.Compare(p.principal, o.principal), cmp.Compare(p.listener, o.listener),
		cmp.Compare(p.software, o.software), p.broker-o.broker)
}

// clientsPerBroker returns the number of clients of each broker.
func (r *replayPlanner) clientsPerBroker() map[int]int {
	load := map[int]int{}
	for _, c := range r.clients {
		load[c.broker]++
	}
	return load
}

// brokersByLoad returns the brokers that have clients, the busiest first.
func (r *replayPlanner) brokersByLoad() []int {
	load := r.clientsPerBroker()
	return slices.SortedFunc(maps.Keys(load), func(a, b int) int { return cmp.Or(load[b]-load[a], a-b) })
}

func countPrincipals(clients []replayClient) int {
	all := map[string]bool{}
	for _, c := range clients {
		all[c.principal] = true
	}
	return len(all)
}

// sampleClients returns at most n of the sorted clients, from at most maxProfiles of the largest profiles. Each of
// those profiles keeps one client, and the rest of n is divided in proportion to their sizes.
func sampleClients(clients []replayClient, n, maxProfiles int) []replayClient {
	var runs [][]replayClient
	for start, i := 0, 1; i <= len(clients); i++ {
		if i == len(clients) || clients[i].profile != clients[start].profile {
			runs, start = append(runs, clients[start:i]), i
		}
	}
	if len(clients) <= n && len(runs) <= maxProfiles {
		return clients
	}
	slices.SortStableFunc(runs, func(a, b []replayClient) int { return len(b) - len(a) })
	runs = runs[:min(len(runs), maxProfiles, n)]
	rest := 0
	for _, run := range runs {
		rest += len(run) - 1
	}
	room := min(n-len(runs), rest)
	var kept []replayClient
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
