package observe

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// Sample is one reading of a source. It does not change after it is published.
type Sample struct {
	Time    time.Time // set by the server
	Brokers []*Broker
	Err     error // why no broker is known
	Notes   []string
}

// Fields says how much is known about each connection of a broker.
type Fields int

// Each level includes the one before it.
const (
	NotListed    Fields = iota // the connections are unknown
	SocketFields               // addresses and the kernel's counters
	RunFields                  // also the listener and protocol, which the page of a run knows from the lab
	AgentFields                // also the principal and software
	BrokerFields               // also the client ID, connect time and history
)

// Broker is one broker's part of a sample.
type Broker struct {
	Name string // unique: a lab's node name, or "broker ID"
	ID   int32
	// Err is why the broker is stale. The server then restores the other fields from its last good sample.
	Err  error
	Time time.Time // of the values; zero if there are none. For a broker without Err, zero stands for the sample's time.

	Totals      []Listener // sums over the listeners that share a limit
	Listeners   []Listener
	Sources     []string // where the numbers come from, and why some are unknown
	Warnings    []string // shown at the top of the page
	Fields      Fields
	Connections []kafkalist.Row // Local and Remote are always set
	Own         []int           // indexes of the page's own connections
	Closed      *protocol.DescribeClosedConnectionsResponse
}

// Node returns what selects the broker in a query: its name in a lab, otherwise its ID.
func (b *Broker) Node() string { return strings.TrimPrefix(b.Name, "broker ") }

func (b *Broker) Rows() []Listener { return slices.Concat(b.Listeners, b.Totals) }

// Tightest returns the row whose limit leaves the least room for l: its own, or a total that it shares.
func Tightest(l *Listener, totals []Listener) *Listener {
	room := func(l *Listener) int64 { return l.Limit.Value - l.Open().N }
	best := l
	for i := range totals {
		if total := &totals[i]; l.Shares(total) && (!best.Limit.Set() || room(total) < room(best)) {
			best = total
		}
	}
	return best
}

// Listener is the usage of one listener, or of several together.
type Listener struct {
	Name, Protocol string
	Limit          Limit
	Exempt         bool   // it is the inter-broker listener, which the limits of [Broker.Totals] do not block
	Full           string // the limit for which a new connection would wait; "" if there is room or that is unknown

	Broker, Kernel Count // open connections
	TLS, Plaintext Count // of Kernel, by their first bytes
	Waiting        Count
	Refused        Count // in the last minute
}

// Add adds the counts of another listener to l.
func (l *Listener) Add(other *Listener) {
	l.Broker, l.Kernel = l.Broker.Plus(other.Broker), l.Kernel.Plus(other.Kernel)
	l.TLS, l.Plaintext = l.TLS.Plus(other.TLS), l.Plaintext.Plus(other.Plaintext)
	l.Waiting, l.Refused = l.Waiting.Plus(other.Waiting), l.Refused.Plus(other.Refused)
}

const TLSLimit = "max.ssl.connections"

// Open is the best count of the connections that use the limit.
func (l *Listener) Open() Count { return cmp.Or(l.Broker, l.Kernel) }

// UsesTLS reports whether the listener's protocol is SSL or SASL_SSL.
func (l *Listener) UsesTLS() bool { return strings.HasSuffix(l.Protocol, "SSL") }

// Shares reports whether the limit of a total applies to l.
func (l *Listener) Shares(total *Listener) bool {
	return !l.Exempt && l.Limit.Name != "" && total.Limit.Set() && (total.Limit.Name != TLSLimit || l.UsesTLS())
}

// Limit is a limit on open connections. The zero value is unknown.
type Limit struct {
	Name  string
	Value int64 // or [protocol.NoLimit]
}

func (l Limit) Set() bool { return l.Name != "" && l.Value != protocol.NoLimit }

// Count is a number of connections. The zero value is unknown.
type Count struct {
	N     int64
	Known bool
	Lower bool // N is a lower bound
}

// Plus returns the sum, which is unknown if either count is.
func (c Count) Plus(d Count) Count {
	if !c.Known || !d.Known {
		return Count{}
	}
	return Count{N: c.N + d.N, Known: true, Lower: c.Lower || d.Lower}
}

// String formats the count as the commands do.
func (c Count) String() string {
	switch {
	case !c.Known:
		return "-"
	case c.Lower:
		return "≥" + strconv.FormatInt(c.N, 10)
	}
	return strconv.FormatInt(c.N, 10)
}

// Exactly returns a known count.
func Exactly(n int64) Count { return Count{N: n, Known: true} }
