package observe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// FindLimit returns the named limit of a listener, or of the whole broker if listener is "". It returns nil if there is
// no such limit.
func FindLimit(resp *protocol.DescribeLimitsResponse, name, listener string) *protocol.DescribeLimitsResponseLimit {
	for i := range resp.Limits {
		if l := &resp.Limits[i]; l.Name == name && l.ListenerName == listener {
			return l
		}
	}
	return nil
}

// LimitPhrase names a limit and whose it is.
func LimitPhrase(name, scope string) string {
	if name == "" {
		return textfmt.Unknown
	}
	if scope == "" {
		return textfmt.Printable(name)
	}
	return textfmt.Printable(name) + " of the " + textfmt.Printable(scope)
}

// NextPhrase says what happens to a connection, for how long and because of which limit.
func NextPhrase(n *protocol.DescribeLimitsResponseNext) string {
	text := textfmt.Printable(n.Outcome)
	if n.Millis > 0 {
		text += ", " + textfmt.Age(time.Duration(n.Millis)*time.Millisecond) + " or more"
	}
	if n.Limit != "" {
		text += ": " + LimitPhrase(n.Limit, n.Scope)
	}
	return text
}

// limitOf converts a limit of the broker, or of a listener, which inherits the broker's value unless it has its own.
func limitOf(a *protocol.DescribeLimitsResponse, name, listener string) Limit {
	l := FindLimit(a, name, listener)
	if l == nil {
		return Limit{}
	}
	if listener != "" {
		name = cmp.Or(l.SetBy, name)
	}
	return Limit{Name: textfmt.Printable(name), Value: l.Value}
}

// Shares reports whether the limit of a total applies to l.
func (l *Listener) Shares(total *Listener) bool {
	return !l.Exempt && l.Limit.Name != "" && total.Limit.Set() && l.countsFor(total.Limit.Name)
}

// countsFor reports whether l's connections use up a broker-wide limit. Those of an exempt listener do.
func (l *Listener) countsFor(limit string) bool { return limit != TLSLimit || l.UsesTLS() }

// Tightest returns the row whose limit leaves the least room for l: its own, or a total that it shares. With equal room, a total
// comes before a limit that l only inherits.
func Tightest(l *Listener, totals []Listener) *Listener {
	best := l
	for i := range totals {
		total := &totals[i]
		inherited := best == l && l.Limit.Name == kafkalimits.MaxConnections
		if l.Shares(total) && (!best.Limit.Set() || total.room() < best.room() || inherited && total.room() == best.room()) {
			best = total
		}
	}
	return best
}

func (l *Listener) room() int64 { return l.Limit.Value - l.Open().N }

func (l *Listener) reached() bool { return l.Broker.Known && l.Limit.Set() && l.room() <= 0 }

// markFull marks the rows that have no free slot. waits has the listeners of which the broker itself says so.
func (b *Broker) markFull(waits map[string]bool) {
	phrase := func(l *Listener, scope string) string {
		if strings.HasPrefix(l.Limit.Name, "listener.name.") {
			scope = ""
		}
		return LimitPhrase(fmt.Sprintf("%s=%d", l.Limit.Name, l.Limit.Value), scope)
	}
	for i := range b.Totals {
		if total := &b.Totals[i]; total.reached() {
			total.Full = phrase(total, protocol.ScopeBroker)
		}
	}
	for i := range b.Listeners {
		l := &b.Listeners[i]
		switch tightest := Tightest(l, b.Totals); {
		case !tightest.reached() && (!waits[l.Name] || !tightest.Limit.Set()):
		case tightest == l:
			l.Full = phrase(l, protocol.ScopeListener)
		default:
			l.Full = phrase(tightest, protocol.ScopeBroker)
		}
	}
}

// findHeld corrects counts of accepted sockets. An acceptor holds one socket while it waits for a slot, so a count that exceeds its
// limit by no more than the number of acceptors includes such sockets. They move to Waiting, on their listener if that is known.
func (b *Broker) findHeld() {
	var free []*Listener // whose acceptor is not known to hold a socket
	for i := range b.Listeners {
		if l := &b.Listeners[i]; l.reached() && l.room() == -1 {
			b.hold(l, nil)
		} else if l.Broker.N > 0 {
			free = append(free, l)
		}
	}
	for k := range slices.Backward(b.Totals) { // the narrower limit first
		total := &b.Totals[k]
		acceptors, over := slices.DeleteFunc(slices.Clone(free), func(l *Listener) bool { return !l.Shares(total) }), int(-total.room())
		if !total.reached() || over > len(acceptors) { // a limit that was lowered closes no connection
			continue
		}
		if over < len(acceptors) || b.filtered(total) { // one with a queue behind it certainly holds a socket
			acceptors = slices.DeleteFunc(acceptors, func(l *Listener) bool { return l.Waiting.N == 0 })
		}
		if len(acceptors) > over {
			acceptors = nil
		}
		for len(acceptors) < over { // for the others, only the totals can be corrected
			acceptors = append(acceptors, new(Listener))
		}
		for _, l := range acceptors {
			b.hold(l, total)
		}
		free = slices.DeleteFunc(free, func(l *Listener) bool { return slices.Contains(acceptors, l) })
	}
}

// filtered reports whether a total has connections of listeners that b lacks.
func (b *Broker) filtered(total *Listener) bool {
	rest := total.Broker.N
	for i := range b.Listeners {
		if l := &b.Listeners[i]; l.countsFor(total.Limit.Name) {
			rest -= l.Broker.N
		}
	}
	return rest > 0
}

// hold counts one of a listener's sockets as waiting, also in the totals that it counts for and in the one that it waits for.
func (b *Broker) hold(l, waitsFor *Listener) {
	l.Broker.N, l.Waiting.N = l.Broker.N-1, l.Waiting.N+1
	for i := range b.Totals {
		if total := &b.Totals[i]; total == waitsFor || l.countsFor(total.Limit.Name) {
			total.Broker.N, total.Waiting.N = total.Broker.N-1, total.Waiting.N+1
		}
	}
}

// WithoutHeld returns limits whose usage is that of the model. It differs from a's only if that counts accepted sockets.
func WithoutHeld(a *protocol.DescribeLimitsResponse) *protocol.DescribeLimitsResponse {
	if !kafkalimits.FromConfigs(a) {
		return a
	}
	b, corrected := (&Reading{Limits: a}).Broker(), *a
	corrected.Listeners, corrected.Limits = slices.Clone(a.Listeners), slices.Clone(a.Limits)
	use := func(row *Listener, limit, listener string) {
		if l := FindLimit(&corrected, limit, listener); l != nil && row.Broker.Known {
			l.InUse = float64(row.Broker.N)
		}
	}
	for i := range b.Listeners {
		if row := &b.Listeners[i]; row.Broker.Known {
			corrected.Limits[0].InUse -= float64(a.Listeners[i].Connections - row.Broker.N) // the broker's, if it has no total
			corrected.Listeners[i].Connections = row.Broker.N
			use(row, kafkalimits.MaxConnections, a.Listeners[i].ListenerName)
		}
	}
	for i := range b.Totals {
		use(&b.Totals[i], b.Totals[i].Limit.Name, "")
	}
	return &corrected
}
