// Package snapshot reads the saved output of `brokerlab connections list --format json`, with or without --wide, and
// with --pid or --lab for Apache Kafka. It also reads the recordings of `brokerlab connections record`.
//
// A snapshot is any number of such documents, in one file or in several. A connection that appears in more than one
// document counts once. [Snapshot.Incomplete] lists the known gaps in the documents.
package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"reflect"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// Snapshot is the connections of a cluster at one time, or over the time of a recording.
type Snapshot struct {
	Coverage Coverage // of all documents together; without times if one of them has none
	Recorded bool     // every document is a recording, so short connections are included

	Connections []Connection // in the order of the files
	Brokers     []Broker     // those with connections, by node ID; unknown IDs come last
	Repeated    int          // rows that were dropped as copies
	Incomplete  []string     // what is missing, each with its file
	Queued      int          // connections in Apache Kafka's accept queues, which have no rows
	Versions    []string     // of Apache Kafka, each once; only a list with --attach has them
	documents   []*document
}

// Broker is a broker that has connections.
type Broker struct {
	NodeID int32  // -1 if it is unknown
	Source string // the first document that lists it
}

// String names the broker by its node ID, or else by its document.
func (b Broker) String() string {
	if b.NodeID < 0 {
		return "the broker of " + b.Source
	}
	return fmt.Sprintf("node %d", b.NodeID)
}

// Connection is one row of a snapshot. Unknown strings are empty.
type Connection struct {
	Broker int            // index into [Snapshot.Brokers]
	Client netip.AddrPort // never IPv4-mapped; the port is 0 in a recording
	Local  netip.AddrPort // the broker's end; invalid if it is unknown
	Opens  int            // the number of connections that the row stands for; always 1 in a connection list

	Principal string // Type:name
	// Unconfirmed is set if Principal is only the certificate subject or the SASL name. The broker's custom principal
	// builder may map it to a different principal.
	Unconfirmed bool
	Assumed     bool // Principal was derived with mapping rules that the user gave for a custom principal builder
	// KernelOnly marks a row for which only kernel data exists, such as the connections of a recording that no poll
	// identified. Any other row without a Principal is a connection that has not authenticated yet.
	KernelOnly bool

	Listener, Protocol        string // in upper case
	Controller                bool   // the listener belongs to a KRaft controller, according to the saved list
	TLS                       bool   // the kernel saw a TLS handshake
	Mechanism                 string // the SASL mechanism
	Software, SoftwareVersion string

	fullRow *kafkalist.Row // the row with all of its fields
}

// Authorized returns the principal that the broker authorizes, or "" if it is not known.
func (c *Connection) Authorized() string {
	if c.Unconfirmed {
		return ""
	}
	return c.Principal
}

// Assume applies the user's rules for a custom principal builder, which may be nil. It counts the connections with an assumed principal.
func (s *Snapshot) Assume(rules *principal.Rules) (n int) {
	for i := range s.Connections {
		c := &s.Connections[i]
		c.fullRow.Assume(rules)
		if c.fullRow.PrincipalSource == kafkalist.SourceAssumed && !c.KernelOnly {
			c.Principal, c.Assumed, c.Unconfirmed = c.fullRow.Principal, true, false
			n += c.Opens
		}
	}
	return n
}

// Own reports whether the client is a brokerlab command, such as the one that made the list.
func (c *Connection) Own() bool { return c.Software == "brokerlab" }

// Read reads files as one snapshot. The path "-" is stdin. The error joins the first problem of each file.
func Read(paths []string, stdin io.Reader) (*Snapshot, error) {
	s := &Snapshot{Coverage: Coverage{Nodes: []Node{}}}
	var errs []error
	for i, path := range paths {
		if path == "-" && slices.Contains(paths[:i], path) {
			return nil, errors.New("only one snapshot can be standard input")
		}
		more, err := readFile(path, stdin)
		errs = append(errs, err)
		for _, d := range more {
			// The rows of a recording have no client port, by which [Snapshot.add] finds copies.
			same := func(e *document) bool {
				return reflect.DeepEqual(d.coverage, e.coverage) && reflect.DeepEqual(d.rows, e.rows)
			}
			if d.recording && slices.ContainsFunc(s.documents, same) {
				s.Repeated += len(d.rows)
			} else {
				s.documents = append(s.documents, d)
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if err := s.takeCoverage(); err != nil {
		return nil, err
	}
	s.assignBrokers(s.documents)
	seen := map[socket][]int{}
	for _, d := range s.documents {
		s.Incomplete = append(s.Incomplete, d.incomplete()...)
		for i := range d.rows {
			s.add(&d.rows[i].Connection, seen)
		}
	}
	return s, nil
}

// socket identifies a connection.
type socket struct {
	broker int
	client netip.AddrPort
	port   uint16
}

// add appends a connection unless it is a copy. Of two copies it keeps the one that says more. Rows with different principals are
// different connections: the port was used again between two lists.
func (s *Snapshot) add(c *Connection, seen map[socket][]int) {
	key := socket{c.Broker, c.Client, c.Local.Port()}
	for _, i := range seen[key] {
		first := &s.Connections[i]
		if a, b := first.Authorized(), c.Authorized(); a != b && a != "" && b != "" {
			continue
		}
		if c.detail() > first.detail() {
			*first = *c
		}
		s.Repeated++
		return
	}
	if c.Client.Port() != 0 { // without a port, two rows of one host cannot be told from copies
		seen[key] = append(seen[key], len(s.Connections))
	}
	s.Connections = append(s.Connections, *c)
}

// detail ranks copies of a connection.
func (c *Connection) detail() (rank int) {
	for _, known := range []bool{c.Authorized() != "", c.Principal != "", !c.KernelOnly, c.Software != "", c.Mechanism != ""} {
		if rank *= 2; known {
			rank++
		}
	}
	return rank
}

// assignBrokers gives each row its broker. The rows of a document that have no node ID are one broker's: that of other rows with
// the same local address and port, or else a new one.
func (s *Snapshot) assignBrokers(documents []*document) {
	byNode, byLocal := map[int32]int{}, map[netip.AddrPort]int{}
	for _, d := range documents {
		for i := range d.rows {
			id := d.rows[i].node
			if _, known := byNode[id]; id >= 0 && !known {
				byNode[id], s.Brokers = 0, append(s.Brokers, Broker{id, d.name})
			}
		}
	}
	slices.SortFunc(s.Brokers, func(a, b Broker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	for i, b := range s.Brokers {
		byNode[b.NodeID] = i
	}
	for _, d := range documents {
		for i := range d.rows {
			if r := &d.rows[i]; r.node >= 0 {
				r.Broker, byLocal[r.Local] = byNode[r.node], byNode[r.node]
			}
		}
	}
	for _, d := range documents {
		s.assignUnnamed(d, byLocal)
	}
}

func (s *Snapshot) assignUnnamed(d *document, byLocal map[netip.AddrPort]int) {
	var rows []*row
	loopbackOnly := true
	for i := range d.rows {
		if r := &d.rows[i]; r.node < 0 {
			rows, loopbackOnly = append(rows, r), loopbackOnly && r.Local.Addr().IsLoopback()
		}
	}
	if len(rows) == 0 {
		return
	}
	broker := len(s.Brokers)
	for _, r := range rows { // every broker has the loopback address, so it decides only where there is no other
		if known, ok := byLocal[r.Local]; ok && r.Local.IsValid() && (loopbackOnly || !r.Local.Addr().IsLoopback()) {
			broker = known
			break
		}
	}
	if broker == len(s.Brokers) {
		s.Brokers = append(s.Brokers, Broker{-1, d.name})
	}
	for _, r := range rows {
		r.Broker, byLocal[r.Local] = broker, broker
	}
}

// MayHavePrincipal reports whether a connection has a principal, or one that is not known.
func (s *Snapshot) MayHavePrincipal(name string) bool {
	return slices.ContainsFunc(s.Connections, func(c Connection) bool { return c.Principal == name || c.KernelOnly || c.Unconfirmed })
}
