package cause

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/peaks"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// This file names the connection_creation_rate of an address. The kernel has no rate per address, so a group's attempts
// count as spread evenly over its clients and its brokers.

const addressRateReason = "per_ip_rate"

// addressLoad is the busiest window of an address that has a connection rate.
type addressLoad struct {
	address  netip.Addr
	quota    plan.Quota
	rate     float64
	window   time.Duration
	attempts float64 // at one broker
	busiest  string  // the group that made most of them, if several use the address
}

// usage returns the attempts as a multiple of those that the rate admits.
func (l addressLoad) usage() float64 {
	return l.attempts / (l.rate * l.window.Seconds())
}

// addressRates names the connection rates of the addresses of refused groups. An address must have exceeded its rate, or
// a broker must have counted that close reason.
func addressRates(e *Evidence) []verdict.Finding {
	refused := e.Groups.Where(wasRefusedByBroker)
	if len(refused) == 0 || !e.hasAddressRate() {
		return nil
	}
	loads := e.highestLoads()
	loadOf := func(g *verdict.Group) (addressLoad, bool) {
		load, hasRate := loads[g]
		_, isCounted := e.closingBroker(g, addressRateReason)
		return load, hasRate && (load.usage() > 1 || isCounted)
	}
	return findingsBy(refused, loadOf, e.addressRateFinding)
}

func (e *Evidence) hasAddressRate() bool {
	isOfAddress := func(q plan.Quota) bool { return q.Name == kafkalimits.IPCreationRate }
	return slices.ContainsFunc(slices.Collect(maps.Keys(e.State.Quotas())), isOfAddress)
}

func (e *Evidence) addressRateFinding(l addressLoad, harmed verdict.Groups) verdict.Finding {
	isExceeded := l.usage() > 1
	verb := "may have run into"
	evidence := e.describeCloses(addressRateReason) + " for such a rate"
	if isExceeded {
		verb = "ran into"
		evidence = fmt.Sprintf("%s came from %s within %v",
			textfmt.Plural(int(math.Round(l.attempts)), "attempt"), e.nameAddress(l.address), l.window)
		if l.busiest != "" {
			evidence += ", most of them from group " + l.busiest
		}
	}
	since, origin := quotaOrigin(e.addressRateSince(l.address), l.quota)
	f := newFinding(verdict.CauseRate, l.quota.Name, harmed, since, fmt.Sprintf("%s %s the quota of %s: %s=%s",
		harmed.Who(), verb, l.quota.Entity(), l.quota.Name, strconv.FormatFloat(l.rate, 'f', -1, 64)), evidence, origin,
		e.missingExceptionSentence(harmed, harmed[0].Spec.Broker, l.quota.Name))
	f.IsCertain = isExceeded
	f.IsWeak = !isExceeded
	f.IsLastResort = !isExceeded
	return f
}

// nameAddress adds its node to an address that has one.
func (e *Evidence) nameAddress(address netip.Addr) string {
	if node, _ := e.Plan.OwnersOf(address); node != "" {
		return fmt.Sprintf("%s (node %s)", address, node)
	}
	return address.String()
}

// addressUser is a group with clients at an address.
type addressUser struct {
	group *verdict.Group
	share float64 // of its attempts that one broker sees from there
}

// highestLoads returns, for each group with a connection rate, the address that has used most of its rate.
func (e *Evidence) highestLoads() map[*verdict.Group]addressLoad {
	users := map[netip.Addr][]addressUser{}
	for _, g := range e.Groups {
		paths := float64(g.Spec.Count * len(e.Plan.BrokersOf(g.Spec)))
		for address, clients := range e.addressesOf(g) {
			users[address] = append(users[address], addressUser{g, float64(clients) / paths})
		}
	}
	var window time.Duration
	for _, b := range e.brokerLimits() {
		window = max(window, b.window())
	}
	quotaOf := e.State.AddressQuotas()
	highest := map[*verdict.Group]addressLoad{}
	var previous []addressUser
	load := addressLoad{window: cmp.Or(window, peaks.Window(nil))} // the default, if no broker could be read
	for _, address := range slices.SortedFunc(maps.Keys(users), netip.Addr.Compare) {
		var isSet bool
		previousQuota := load.quota
		if load.quota, load.rate, isSet = quotaOf(address); !isSet {
			continue
		}
		load.address = address
		if load.quota != previousQuota || !slices.Equal(users[address], previous) { // the addresses of a large group are alike
			previous = users[address]
			load.attempts, load.busiest = busiestWindow(previous, e.countedFrom(address), e.began(), load.window)
		}
		for _, u := range previous {
			if earlier, exists := highest[u.group]; !exists || load.usage() > earlier.usage() {
				highest[u.group] = load
			}
		}
	}
	return highest
}

// countedFrom returns since when brokers have counted the attempts of an address: they do so only while it has a rate, and a
// new process starts from 0.
func (e *Evidence) countedFrom(address netip.Addr) time.Time {
	hasRate := func(s *plan.State) bool {
		_, _, isSet := s.AddressQuotas()(address)
		return isSet
	}
	first := e.Plan.Latest(e.Step, func(s *plan.Step) bool {
		startsBroker := s.Does.Starts && slices.ContainsFunc(e.Plan.Lab.ClientBrokers(), s.IsAbout)
		return startsBroker || !hasRate(s.Before)
	})
	if first == nil {
		return time.Time{}
	}
	return e.StepStarts[first.Number-1]
}

// busiestWindow returns the most attempts of an address within a window that began after from and ended after since. If
// several groups use the address, it also names the one that made more than half of those.
func busiestWindow(users []addressUser, from, since time.Time, window time.Duration) (most float64, busiest string) {
	type sample struct {
		at       time.Time
		user     int
		attempts float64
	}
	var samples []sample
	for i, u := range users {
		unanswered := max(u.group.Opening-u.group.Open, 0) // the latest are still in their TCP handshake
		for _, a := range slices.Backward(u.group.Attempts) {
			if a.At.Before(from) {
				break
			}
			left := min(unanswered, max(a.Count, 0))
			unanswered -= left
			samples = append(samples, sample{a.At, i, float64(a.Count-left) * u.share})
		}
	}
	slices.SortFunc(samples, func(a, b sample) int { return cmp.Or(a.at.Compare(b.at), a.user-b.user) })
	total, first := 0.0, 0
	byUser := make([]float64, len(users))
	for _, s := range samples {
		total += s.attempts
		byUser[s.user] += s.attempts
		for ; s.at.Sub(samples[first].at) > window; first++ {
			total -= samples[first].attempts
			byUser[samples[first].user] -= samples[first].attempts
		}
		if s.at.Before(since) || total <= most {
			continue
		}
		most, busiest = total, ""
		if i := slices.IndexFunc(byUser, func(n float64) bool { return 2*n > total }); i >= 0 && len(users) > 1 {
			busiest = users[i].group.Spec.Name
		}
	}
	return most, busiest
}
