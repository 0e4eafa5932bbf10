package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// The limits on the number of client groups and on the bytes that they take in a lab file. A whole lab file may have
// 512 KiB and 10,000 lines.
const (
	maxGroups      = 2000
	maxClientBytes = 440 << 10
)

// fitsFile estimates whether the groups and subnets of the clients fit in a lab file. The subnetOf function returns the
// subnet index of an address.
func fitsFile(clients []replayClient, subnetOf func(netip.Addr) int) bool {
	const ( // in bytes
		groupLineBytes = 115 // the fixed text of a group
		longestName    = 40  // a name that is derived from the principal, which is counted three times per group
		separator      = 8   // the punctuation around a list item
	)
	groups := map[groupKey]bool{}
	listedClients := map[replayClient]bool{}
	prefixes := map[netip.Prefix]bool{}
	size := 0
	for _, c := range clients {
		key := groupKey{c.profile, subnetOf(c.address)}
		if !groups[key] {
			groups[key] = true
			size += groupLineBytes + 3*min(len(c.principal)+separator, longestName) + len(c.listener) + len(c.software)
		}
		if !listedClients[c] {
			listedClients[c] = true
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

// reduceToFit sorts the clients by profile and address, and drops clients until MaxBrokers, MaxClients and the size of
// a lab file are respected. It drops whole brokers first, starting with the least busy, so that the broker that
// restarts keeps its load. If the busiest broker alone still has too many clients, reduceToFit takes a sample, and
// shrinks the sample by 10 % until it fits.
func (r *replayPlanner) reduceToFit() {
	slices.SortFunc(r.clients, func(a, b replayClient) int {
		return cmp.Or(a.compare(b.profile), a.address.Compare(b.address))
	})
	total := len(r.clients)
	brokers := r.brokersByLoad()
	brokerCount := len(brokers)
	tooLarge := func() bool {
		return len(brokers) > r.MaxBrokers || len(r.clients) > r.MaxClients || !fitsFile(r.clients, oneSubnet)
	}
	for len(brokers) > 1 && tooLarge() {
		leastBusy := brokers[len(brokers)-1]
		brokers = brokers[:len(brokers)-1]
		r.clients = slices.DeleteFunc(r.clients, func(c replayClient) bool { return c.broker == leastBusy })
	}
	r.noteCount(brokerCount-len(brokers), "the least busy brokers (%d of %d) and their connections (%d) are left out, to stay within %d brokers (--max-brokers), "+
		"%d clients (--max-clients) and the size of a lab file", brokerCount, total-len(r.clients),
		r.MaxBrokers, r.MaxClients)
	unsampled := r.clients
	maxClients := min(len(unsampled), r.MaxClients)
	maxProfiles := maxGroups
	for {
		r.clients = sampleClients(unsampled, maxClients, maxProfiles)
		if fitsFile(r.clients, oneSubnet) || maxClients == 1 {
			break
		}
		maxClients = max(maxClients*9/10, 1)
		maxProfiles = max(maxProfiles*9/10, 1)
	}
	if len(r.clients) < len(unsampled) {
		r.addNote("the scenario has a proportional sample of %d of the %d connections of %s, with %d of their %d principals, to stay within "+
			"%d clients (--max-clients) and the size of a lab file. Connection limits are not scaled", len(r.clients), len(unsampled),
			r.Snapshot.Brokers[brokers[0]], countPrincipals(r.clients), countPrincipals(unsampled), r.MaxClients)
	}
}

// reduceWithoutHidingLimits is [replayPlanner.reduceToFit], but returns an error if the remaining clients keep to a
// connection limit that the snapshot exceeds.
func (r *replayPlanner) reduceWithoutHidingLimits() error {
	hidden := r.exceededLimits()
	if len(hidden) == 0 {
		r.reduceToFit()
		return nil
	}
	remedy := "raise that limit with --set, because a lab file cannot hold all connections"
	if fitsFile(r.clients, oneSubnet) {
		remedy = "raise --max-clients and --max-brokers, or raise that limit with --set"
	}
	r.reduceToFit()
	for key := range r.exceededLimits() {
		delete(hidden, key)
	}
	if len(hidden) == 0 {
		return nil
	}
	return fmt.Errorf("the snapshot's connections exceed %s, but the part that a scenario would keep does not: %s",
		strings.Join(slices.Sorted(maps.Keys(hidden)), " and "), remedy)
}

// exceededLimits returns the keys of the connection limits that a broker's clients exceed.
func (r *replayPlanner) exceededLimits() map[string]bool {
	type counter struct {
		broker  int
		key     string
		address netip.Addr // for a per-IP limit
	}
	overrides := map[netip.Addr]string{}
	limits, _ := r.addressLimits()
	for _, l := range limits {
		overrides[cmp.Or(r.remappedAddresses[l.address], l.address)] = l.limit
	}
	counts := map[counter]int{}
	exceeded := map[string]bool{}
	count := func(c counter, limit string) {
		counts[c]++
		if most, err := strconv.Atoi(limit); err == nil && counts[c] > most {
			exceeded[c.key] = true
		}
	}
	for _, c := range r.clients {
		for _, key := range []string{"max.connections", serverconfig.Prefix(c.listener) + "max.connections"} {
			count(counter{broker: c.broker, key: key}, r.config.Properties[key])
		}
		key, limit := overridesKey, overrides[c.address]
		if limit == "" {
			key = "max.connections.per.ip"
			limit = r.config.Properties[key]
		}
		count(counter{c.broker, key, c.address}, limit)
	}
	return exceeded
}

// compare orders profiles by principal, listener, software and broker.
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
	principals := map[string]bool{}
	for _, c := range clients {
		principals[c.principal] = true
	}
	return len(principals)
}

// sampleClients returns at most maxClients of the clients, from at most maxProfiles of the largest profiles. Clients of
// the same profile must be adjacent. Each chosen profile keeps one client. The extra slots that remain are divided
// among the profiles in proportion to their other clients, and filled with evenly spaced clients.
func sampleClients(clients []replayClient, maxClients, maxProfiles int) []replayClient {
	var byProfile [][]replayClient
	start := 0 // the first client of the current profile
	for i := 1; i <= len(clients); i++ {
		if i == len(clients) || clients[i].profile != clients[start].profile {
			byProfile = append(byProfile, clients[start:i])
			start = i
		}
	}
	if len(clients) <= maxClients && len(byProfile) <= maxProfiles {
		return clients
	}
	slices.SortStableFunc(byProfile, func(a, b []replayClient) int { return len(b) - len(a) })
	byProfile = byProfile[:min(len(byProfile), maxProfiles, maxClients)]
	extraCandidates := 0 // the clients beyond the first of each profile
	for _, profileClients := range byProfile {
		extraCandidates += len(profileClients) - 1
	}
	extraSlots := min(maxClients-len(byProfile), extraCandidates)
	var kept []replayClient
	for _, profileClients := range byProfile {
		extraKept := 0
		if extraCandidates > 0 {
			extraKept = extraSlots * (len(profileClients) - 1) / extraCandidates
		}
		extraSlots -= extraKept
		extraCandidates -= len(profileClients) - 1
		for i := range extraKept + 1 {
			kept = append(kept, profileClients[i*len(profileClients)/(extraKept+1)])
		}
	}
	return kept
}
