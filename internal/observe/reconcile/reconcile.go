// Package reconcile compares a broker's list of connections with the kernel's counts, and classifies the difference.
//
// Some differences are expected: a connection may be in the accept queue, be held by the acceptor, wait for its network
// thread, or be closing. It may also have opened or closed while the two sides were read. Any other difference is
// unexplained: the kernel has a connection that the broker does not know, or the reverse. Reading both sides takes
// time, so an unexplained difference counts only if a second reading shows it too ([Confirm]).
//
// [Compare] and [Confirm] do no I/O. [Cluster] and [Observed] read both sides from running brokers.
package reconcile

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Conn is a connection in a broker's list.
type Conn struct {
	ID          string
	Remote      netip.AddrPort
	Cookie      uint64 // SO_COOKIE; 0 if the broker does not know it
	Handshaking bool   // the TLS handshake or authentication is in progress
	Closing     bool   // the broker is delaying or sending its last response before it closes the connection
}

// Unlisted counts the connections in each state that the broker's list does not show.
type Unlisted struct {
	AcceptQueue int64 // established but not yet accepted; this count comes from the kernel
	Held        int64 // accepted but not yet admitted: held by the acceptor, or delayed by a rate limit
	Queued      int64 // admitted, waiting for their network thread
	Closing     int64 // no longer listed, but not yet closed
}

// Counts holds the kernel's and the broker's counts for one listener.
type Counts struct {
	Listener  string
	Port      uint16
	Kernel    int64  // established connections that the kernel counts
	Broker    int64  // connections in the broker's list
	Unmatched []Conn // listed connections whose socket the kernel does not know
	// Handshaking is the number of listed connections that have not finished the TLS handshake or authentication.
	Handshaking int64
	Unlisted    Unlisted
	// Changed is the number of connections that opened or closed while the list was read.
	Changed int64
	// LowerBound is set if Kernel is only a lower bound.
	LowerBound bool
}

// Result splits the difference between one listener's counts into classes. Kernel - Broker equals the sum of
// AcceptQueue, Held, Queued, Closing, Changed and KernelOnly, minus Uncounted and BrokerOnly.
type Result struct {
	Listener string `json:"listener"`
	Port     uint16 `json:"port"`
	Kernel   int64  `json:"kernel"`
	Broker   int64  `json:"broker"`

	Matched int64 `json:"matched"`
	// Handshaking counts the listed connections that have not finished the TLS handshake or authentication.
	Handshaking int64 `json:"handshaking"`

	AcceptQueue int64 `json:"acceptQueue"`
	Held        int64 `json:"held"`
	Queued      int64 `json:"queued"`
	// closing connections that only the kernel counts, minus those that only the broker lists
	Closing int64 `json:"closing"`
	// Changed accounts for connections that opened or closed during the comparison. One that only the kernel counts
	// adds 1, and one that only the broker lists subtracts 1.
	Changed   int64 `json:"changed"`
	Uncounted int64 `json:"uncounted"` // listed, but missing from a kernel count that is only a lower bound

	// KernelOnly and BrokerOnly are the unexplained differences.
	KernelOnly int64 `json:"kernelOnly"`
	BrokerOnly int64 `json:"brokerOnly"`

	BrokerConns []Conn `json:"brokerConns,omitempty"` // the BrokerOnly connections that can be identified
}

// Explained reports whether every difference has a known cause.
func (r *Result) Explained() bool { return r.KernelOnly == 0 && r.BrokerOnly == 0 }

// String formats the result as one line.
func (r *Result) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s (port %d): kernel %d, broker %d", r.Listener, r.Port, r.Kernel, r.Broker)
	for _, c := range []struct {
		n    int64
		name string
	}{
		{r.AcceptQueue, "in the accept queue"},
		{r.Held, "held by the acceptor"},
		{r.Queued, "waiting for a network thread"},
		{r.Closing, "closing"},
		{r.Changed, "changed meanwhile"},
		{r.Uncounted, "not counted by the kernel's lower bound"},
		{r.KernelOnly, "UNEXPLAINED in the kernel only"},
		{r.BrokerOnly, "UNEXPLAINED in the broker only"},
	} {
		if c.n != 0 {
			fmt.Fprintf(&text, ", %d %s", c.n, c.name)
		}
	}
	return text.String()
}

// Compare classifies the difference between the kernel's and the broker's counts for one listener.
func Compare(c *Counts) Result {
	listedWithSocket := c.Broker - int64(len(c.Unmatched))
	r := Result{
		Listener: c.Listener, Port: c.Port, Kernel: c.Kernel, Broker: c.Broker, Handshaking: c.Handshaking,
		Matched: max(0, min(c.Kernel, listedWithSocket)),
	}
	// missing counts the listed connections with a kernel socket that exceed the kernel's count. That can happen
	// because the list and the count are read at different times.
	missing := max(0, listedWithSocket-c.Kernel)
	kernelOnly := r.attributeUnlisted(c.Kernel-r.Matched, c.Unlisted)
	missingButChanged := min(missing, c.Changed)
	r.Changed -= missingButChanged
	missing -= missingButChanged
	if c.LowerBound {
		r.Uncounted = missing
		missing = 0
	}
	r.BrokerOnly += missing
	r.attributeRemainder(kernelOnly, c.Unmatched, c.Changed-missingButChanged, c.LowerBound)
	return r
}

// attributeUnlisted distributes n connections, which the kernel counts and the broker does not list, over the states
// that the list does not show. It returns how many are left over.
func (r *Result) attributeUnlisted(n int64, unlisted Unlisted) int64 {
	for _, class := range []struct {
		limit int64
		sum   *int64
	}{
		{unlisted.AcceptQueue, &r.AcceptQueue},
		{unlisted.Held, &r.Held},
		{unlisted.Queued, &r.Queued},
		{unlisted.Closing, &r.Closing},
	} {
		taken := min(n, max(0, class.limit))
		*class.sum += taken
		n -= taken
	}
	return n
}

// attributeRemainder classifies the connections that only the kernel counts (kernelOnly) or only the broker lists
// (unmatched). The changed parameter limits how many of them count as opened or closed during the reading. An unmatched
// connection can also be closing, or be missing because the kernel's count is a lower bound. The rest are unexplained.
func (r *Result) attributeRemainder(kernelOnly int64, unmatched []Conn, changed int64, lowerBound bool) {
	opened := min(kernelOnly, changed)
	r.Changed += opened
	r.KernelOnly += kernelOnly - opened
	changed -= opened
	for _, c := range unmatched {
		switch {
		case c.Closing:
			r.Closing--
		case changed > 0:
			changed--
			r.Changed--
		case lowerBound:
			r.Uncounted++
		default:
			r.BrokerOnly++
			r.BrokerConns = append(r.BrokerConns, c)
		}
	}
}

// Confirm returns a copy of the second result that keeps only the unexplained differences that the first result also
// has. It matches identified connections individually, and takes the smaller count for the others. The differences that
// it removes move to Changed.
func Confirm(first, second *Result) Result {
	r := *second
	kernelOnly := min(first.KernelOnly, second.KernelOnly)
	r.BrokerConns = slices.DeleteFunc(slices.Clone(second.BrokerConns), func(c Conn) bool {
		return !slices.ContainsFunc(first.BrokerConns, func(f Conn) bool { return f.ID == c.ID && f.Cookie == c.Cookie })
	})
	firstUnidentified := first.BrokerOnly - int64(len(first.BrokerConns))
	secondUnidentified := second.BrokerOnly - int64(len(second.BrokerConns))
	unidentified := min(firstUnidentified, secondUnidentified)
	brokerOnly := max(0, unidentified) + int64(len(r.BrokerConns))
	r.Changed += second.KernelOnly - kernelOnly - (second.BrokerOnly - brokerOnly)
	r.KernelOnly, r.BrokerOnly = kernelOnly, brokerOnly
	return r
}
