package cause

import (
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/observe"
)

// fullLimits returns the limits on open connections that are full on some broker. Clients may spread over the brokers,
// so each limit has the slots that their listeners hold on all of them.
func fullLimits(brokers []*brokerLimits, groups verdict.Groups) []verdict.FullLimit {
	type scope struct{ listener, total string }
	slots := map[scope]int{}
	users := map[scope][]string{}
	isFull := map[scope]bool{}
	for _, limits := range brokers {
		b := limits.Usage
		for i := range b.Totals {
			slots[scope{total: b.Totals[i].Limit.Name}] -= beyondLimit(&b.Totals[i])
		}
		for i := range b.Listeners {
			l := &b.Listeners[i]
			names := groupsOn(l.Name, groups)
			if len(names) == 0 {
				continue
			}
			slots[scope{listener: l.Name}] -= beyondLimit(l)
			add := func(s scope, full bool) {
				slots[s] += int(l.Open().N)
				users[s] = append(users[s], names...)
				isFull[s] = isFull[s] || full
			}
			add(scope{listener: l.Name}, l.Full != "" && observe.Tightest(l, b.Totals) == l)
			for k := range b.Totals {
				if total := &b.Totals[k]; l.Shares(total) {
					add(scope{total: total.Limit.Name}, total.Full != "")
				}
			}
		}
	}
	var limits []verdict.FullLimit
	for s, full := range isFull {
		if full {
			limits = append(limits, verdict.FullLimit{Slots: slots[s], Groups: users[s]})
		}
	}
	return limits
}

// IsFull reports whether a limit on open connections leaves a listener without a free slot.
func (l *Limits) IsFull(listener string) bool {
	return slices.ContainsFunc(l.Usage.Listeners, func(own observe.Listener) bool {
		isFullTotal := func(total observe.Listener) bool { return total.Full != "" && own.Shares(&total) }
		return strings.EqualFold(own.Name, listener) && (own.Full != "" || slices.ContainsFunc(l.Usage.Totals, isFullTotal))
	})
}

// beyondLimit returns how many open connections have no slot, such as the one that a blocked acceptor holds.
func beyondLimit(l *observe.Listener) int {
	if !l.Limit.Set() {
		return 0
	}
	return int(max(l.Open().N-l.Limit.Value, 0))
}

// groupsOn returns the names of the groups that use a listener.
func groupsOn(listener string, groups verdict.Groups) []string {
	var names []string
	for _, g := range groups {
		if strings.EqualFold(g.Spec.Listener.Name, listener) {
			names = append(names, g.Spec.Name)
		}
	}
	return names
}
