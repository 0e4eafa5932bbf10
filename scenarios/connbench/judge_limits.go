package connbench

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// known is what a run has read of one target.
type known struct {
	limits *Limits // nil: its configs could not be read
	quotas bool    // the rates of addresses were read too
	guard  guard
	setup  []time.Time // when the run's probe and control connected; they count towards rates
}

// complete tells whether all limits that can make a client wait were read.
func (k *known) complete() bool { return k.limits != nil && k.limits.Listener != "" }

// set are the limits of these names that are set.
func (k *known) set(names ...string) []*LimitValue {
	if k.limits == nil {
		return nil
	}
	var all []*LimitValue
	for i := range k.limits.Apply {
		if l := &k.limits.Apply[i]; slices.Contains(names, l.Name) {
			all = append(all, l)
		}
	}
	return all
}

// ofAddress is the per-address limit of a name that applies to addr: its own, or else the default; nil: none.
func (k *known) ofAddress(name string, addr netip.Addr) *LimitValue {
	var found *LimitValue
	for _, l := range k.set(name) {
		if l.ownerAddr() == addr {
			return l
		}
		if l.owner() == "" {
			found = l
		}
	}
	return found
}

// evidence is what a verdict about one target rests on. It is judged by counts and by Kafka's rule for rates, never by how long a
// failure took: that depends on the network and the machine's load.
type evidence struct {
	*known

	records []fleet.Record // of all of the run's clients of this target
	// beside are the records of the run's other targets on the same broker, by listener.
	beside  map[string][]fleet.Record
	control int     // connections that the control has open
	rest    *others // the broker's other connections now, with the control's
	proxy   *Proxy  // nil: none is known
	// heldBy and heldListener are the limit that the target says the next connection waits for, see [Control.Holds].
	heldBy, heldListener string
}

func (r *run) evidence(t *Target, records []fleet.Record) *evidence {
	of := func(t *Target) []fleet.Record {
		return slices.DeleteFunc(slices.Clone(records), func(rec fleet.Record) bool { return rec.Group != t.Name })
	}
	e := &evidence{known: r.known[t.Name], records: of(t), beside: map[string][]fleet.Record{}, proxy: t.Proxy}
	for i := range r.o.Targets {
		if other := &r.o.Targets[i]; other.Name != t.Name && r.sameBroker(t, other) {
			listener := r.known[other.Name].limits.Listener
			e.beside[listener] = append(e.beside[listener], of(other)...)
		}
	}
	return e
}

// sameBroker reports whether two targets are known to be one broker.
func (r *run) sameBroker(a, b *Target) bool {
	la, lb := r.known[a.Name].limits, r.known[b.Name].limits
	return la != nil && lb != nil && la.broker != brokerID{} && la.broker == lb.broker && (a.PID == b.PID || a.PID == 0 || b.PID == 0)
}

// onBroker yields the records of all of the run's clients of the broker, each with its listener.
func (e *evidence) onBroker(yield func(string, *fleet.Record) bool) {
	each := func(listener string, records []fleet.Record) bool {
		for i := range records {
			if !yield(listener, &records[i]) {
				return false
			}
		}
		return true
	}
	for listener, records := range e.beside {
		if !each(listener, records) {
			return
		}
	}
	each(cmp.Or(e.limits, &Limits{}).Listener, e.records)
}

// counted adds the broker's other connections, where its sockets can be read.
func (e *evidence) counted(t *Target) *evidence {
	e.rest = otherSockets(t, e.limits, e.onBroker)
	return e
}

// ask adds what the control knows now. c may be nil.
func (e *evidence) ask(ctx context.Context, c Control) {
	if c != nil {
		e.heldBy, e.heldListener = c.Holds(ctx)
		e.control = c.Connections()
	}
}

// source is the address at which the broker sees a client, unless there is a proxy or NAT that the run does not know of.
func (e *evidence) source(rec *fleet.Record) netip.Addr {
	if e.proxy != nil {
		return e.proxy.Addr
	}
	return rec.Local.Addr()
}

func (e *evidence) count(match func(*fleet.Record) bool) int {
	n := 0
	for _, rec := range e.onBroker {
		if match(rec) {
			n++
		}
	}
	return n
}

// slots counts the connections that the run has open on a listener, or on the whole broker for "".
func (e *evidence) slots(listener string) int {
	n := e.control
	for name, rec := range e.onBroker {
		if rec.Outcome == fleet.Up && (listener == "" || strings.EqualFold(name, listener)) {
			n++
		}
	}
	return n
}

// admittedAt is when a client first heard from the target, which shows that it had a slot; zero: never.
func admittedAt(rec *fleet.Record) time.Time {
	switch {
	case rec.TLS > 0:
		return rec.Started.Add(rec.TLS)
	case rec.First > 0:
		return rec.Started.Add(rec.First)
	}
	return time.Time{}
}

// causes are the limits that can explain what a client saw.
type causes struct {
	reached  []Candidate // the evidence shows that they were reached
	possible []Candidate // it does not rule them out
}

func candidate(l *LimitValue, format string, args ...any) Candidate {
	return Candidate{Name: l.Name, Limit: l, Why: fmt.Sprintf(format, args...)}
}

// shared is a limit that is full, and of which the run holds only open slots.
func shared(l *LimitValue, open int) Candidate {
	rest := int(l.Value) - open
	c := candidate(l, "%s reached: %s of this run, %s others", number(int(l.Value)), number(open), number(rest))
	c.others = rest
	return c
}

func (c *causes) unread(names ...string) {
	for _, name := range names {
		c.possible = append(c.possible, Candidate{Name: name, Why: "could not be read"})
	}
}

// closed finds the causes of a connection that the target closed without a response. Only per-address limits do that.
func (e *evidence) closed(first *fleet.Record) causes {
	var c causes
	addr := e.source(first)
	earlier := func(rec *fleet.Record) bool { return e.source(rec) == addr && rec.Started.Before(first.Ended) }
	open := e.count(func(rec *fleet.Record) bool { return earlier(rec) && rec.Outcome == fleet.Up })
	if l := e.ofAddress(MaxPerIP, addr); l != nil && float64(open) == l.Value {
		return causes{reached: []Candidate{candidate(l, "this run holds all slots of that address")}}
	} else if l != nil && e.rest != nil && float64(open+e.rest.byAddress[addr]) == l.Value {
		return causes{reached: []Candidate{shared(l, open)}}
	} else if l != nil {
		c.possible = append(c.possible, candidate(l, "this run has %s connections from that address; other clients, NAT or a proxy may add to them", number(open)))
	}
	c.possible = append(c.possible, e.overrides(addr)...)
	if l := e.ofAddress(IPCreationRate, addr); l != nil {
		w := e.limits.Windows
		since := first.Started.Add(-time.Duration(w.Samples+1) * w.Size)
		recent := e.count(func(rec *fleet.Record) bool { return earlier(rec) && admittedAt(rec).After(since) })
		// The connections that prepared the run, with the one that verified the certificate, may have come from this address.
		if float64(recent+len(e.setup)+1) >= w.burst(l.Value) {
			c.reached = append(c.reached, candidate(l, "that address had opened %s connections within the quota windows", number(recent)))
		} else {
			c.possible = append(c.possible, candidate(l, "this run opened only %s connections from that address; other clients may add to them", number(recent)))
		}
	}
	if e.limits == nil {
		c.unread(MaxPerIP)
	}
	if !e.quotas {
		c.unread(IPCreationRate)
	}
	return c
}

// overrides are the limits that are set for something other than addr, and may still apply to its clients.
func (e *evidence) overrides(addr netip.Addr) []Candidate {
	var all []Candidate
	open := e.count(func(rec *fleet.Record) bool { return rec.Outcome == fleet.Up })
	for _, l := range e.set(MaxPerIP, IPCreationRate) {
		switch owner := l.ownerAddr(); {
		case l.owner() == "" || owner == addr:
		case !owner.IsValid():
			all = append(all, candidate(l, "the broker may resolve that name to the client's address"))
		case l.Name == MaxPerIP && l.Value == float64(open):
			all = append(all, candidate(l, "the run holds exactly that many connections, so NAT or a proxy may give them that address"))
		}
	}
	return all
}

// waited finds the causes of a connection that got no response in time.
func (e *evidence) waited(first *fleet.Record) causes {
	var c causes
	for _, l := range e.set(MaxConnections, MaxSSLConnections) {
		switch open := e.slots(l.Listener); {
		case float64(open) == l.Value:
			c.reached = append(c.reached, candidate(l, "this run's connections fill the limit"))
		case float64(open) > l.Value:
		// The sockets may exceed the slots: an acceptor holds one that waits, and the inter-broker listener is exempt.
		case l.Name == MaxConnections && e.rest != nil && float64(open-e.control+e.rest.on(l.Listener)) >= l.Value:
			c.reached = append(c.reached, shared(l, open))
		default:
			c.possible = append(c.possible, candidate(l, "this run holds %s of the limit's slots; other clients may hold the rest", number(open)))
		}
	}
	// A rate that is exceeded delays a connection even when no slot is free, so it does not override a full limit.
	if named := e.named(); named != nil && (len(c.reached) == 0 || !named.rate()) {
		if open := e.slots(named.Listener); !named.rate() && float64(open) < named.Value {
			return causes{reached: []Candidate{shared(named, open)}}
		}
		return causes{reached: []Candidate{candidate(named, "the broker reports that it waits for this limit")}}
	}
	if len(c.reached) == 0 {
		const mostOfTheWait = 0.5
		c.reached = e.replay().held(span{first.Started, first.Ended}, mostOfTheWait)
	}
	for _, l := range e.set(CreationRate) {
		c.possible = append(c.possible, candidate(l, "this run alone did not exceed it for long enough; other clients may add to it"))
	}
	if !e.complete() {
		c.unread(MaxConnections, CreationRate)
	}
	if e.limits == nil && first.Protocol.TLS() {
		c.unread(MaxSSLConnections)
	}
	return c
}

// named is the limit that the target itself names; nil: none.
func (e *evidence) named() *LimitValue {
	for _, l := range e.set(e.heldBy) {
		if strings.EqualFold(l.Listener, e.heldListener) {
			return l
		}
	}
	return nil
}
