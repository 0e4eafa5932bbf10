// Package reconcile compares a broker's list of its connections with the kernel's, and says what the difference is made of.
//
// The two differ for known reasons, each with a name: a connection waits in the accept queue, the acceptor holds it, it waits
// for its network thread, it is being closed, or it came or went while the two were read. What remains is unexplained: a
// connection that the kernel has and the broker does not know, or the other way round. Reading two lists takes time, so a
// remainder is a finding only if it is still there when both are read again ([Confirm]).
//
// Everything here is arithmetic: no I/O, no clock.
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
	Cookie      uint64 // SO_COOKIE; 0 where the broker does not know it
	Handshaking bool   // TLS or authentication has not ended
	Closing     bool   // a last answer is held back or being sent
}

// Known is how many connections the broker says are in one of the states in which its list does not show them.
type Known struct {
	AcceptQueue int64 // established, not accepted yet (the kernel knows this one)
	Held        int64 // accepted, not admitted: in the acceptor's hand, or held back by a rate limit
	Queued      int64 // admitted, waiting for their network thread
	Closing     int64 // not listed any more, not closed yet
}

// Counts are both sides of one listener as numbers.
type Counts struct {
	Listener string
	Port     uint16
	Kernel   int64  // established by the kernel's count
	Broker   int64  // listed
	Lone     []Conn // those of them whose socket the kernel does not know
	// Handshaking is how many of the listed have not finished TLS or authentication.
	Handshaking int64
	Known       Known
	Changed     int64
	LowerBound  bool
}

// Result is a listener's difference, class by class. Kernel - Broker is the sum of AcceptQueue, Held, Queued, Closing, Changed
// and KernelOnly, less Uncounted and BrokerOnly.
type Result struct {
	Listener string `json:"listener"`
	Port     uint16 `json:"port"`
	Kernel   int64  `json:"kernel"`
	Broker   int64  `json:"broker"`

	Matched     int64 `json:"matched"`
	Handshaking int64 `json:"handshaking"` // of the broker's: TLS or authentication has not ended

	AcceptQueue int64 `json:"acceptQueue"`
	Held        int64 `json:"held"`
	Queued      int64 `json:"queued"`
	Closing     int64 `json:"closing"`   // negative: listed as closing, and gone in the kernel
	Changed     int64 `json:"changed"`   // came or went between two readings; negative: listed, and gone
	Uncounted   int64 `json:"uncounted"` // listed, and the kernel's side is only a lower bound

	// What nothing explains.
	KernelOnly int64 `json:"kernelOnly"`
	BrokerOnly int64 `json:"brokerOnly"`

	BrokerConns []Conn `json:"brokerConns,omitempty"` // of BrokerOnly, where they are known
}

// Explained tells whether every difference has a name.
func (r *Result) Explained() bool { return r.KernelOnly == 0 && r.BrokerOnly == 0 }

// String is the result in one line.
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

// Compare compares counts.
func Compare(c *Counts) Result {
	r := Result{
		Listener: c.Listener, Port: c.Port, Kernel: c.Kernel, Broker: c.Broker, Handshaking: c.Handshaking,
		Matched: max(0, min(c.Kernel, c.Broker-int64(len(c.Lone)))),
	}
	// Listed with a socket that the kernel knows, and more of them than it counts: the count is from before.
	missing := max(0, c.Broker-int64(len(c.Lone))-c.Kernel)
	left := r.explain(c.Kernel-r.Matched, c.Known)
	changed := min(missing, c.Changed)
	r.Changed -= changed
	missing -= changed
	if c.LowerBound {
		r.Uncounted, missing = missing, 0
	}
	r.BrokerOnly += missing
	r.remainders(left, c.Lone, c.Changed-changed, c.LowerBound)
	return r
}

// explain gives n connections of the kernel's that the broker does not list to the states in which it would not, and returns
// how many are left.
func (r *Result) explain(n int64, known Known) int64 {
	for _, class := range []struct {
		most int64
		sum  *int64
	}{
		{known.AcceptQueue, &r.AcceptQueue},
		{known.Held, &r.Held},
		{known.Queued, &r.Queued},
		{known.Closing, &r.Closing},
	} {
		taken := min(n, max(0, class.most))
		*class.sum += taken
		n -= taken
	}
	return n
}

// remainders gives what is left on either side to the changes that happened meanwhile, and calls the rest unexplained.
func (r *Result) remainders(left int64, lone []Conn, changed int64, lowerBound bool) {
	came := min(left, changed)
	r.Changed += came
	r.KernelOnly += left - came
	changed -= came
	for _, c := range lone {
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

// Confirm returns the second result with only that of its unexplained part that the first has too: the same connections
// where they are known, else as many. What it takes away is Changed.
func Confirm(first, second *Result) Result {
	r := *second
	kernel := min(first.KernelOnly, second.KernelOnly)
	r.BrokerConns = slices.DeleteFunc(slices.Clone(second.BrokerConns), func(c Conn) bool {
		return !slices.ContainsFunc(first.BrokerConns, func(f Conn) bool { return f.ID == c.ID && f.Cookie == c.Cookie })
	})
	unnamed := min(first.BrokerOnly-int64(len(first.BrokerConns)), second.BrokerOnly-int64(len(second.BrokerConns)))
	lone := max(0, unnamed) + int64(len(r.BrokerConns))
	r.Changed += second.KernelOnly - kernel - (second.BrokerOnly - lone)
	r.KernelOnly, r.BrokerOnly = kernel, lone
	return r
}
