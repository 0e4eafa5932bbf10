package kafkalist

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

// agentReads is the most readings of the agent in one listing.
const agentReads = 3

// addAgent adds the agent's fields to the kernel's rows.
//
// The order of the readings makes the result consistent under churn: the kernel's sockets, the agent's channels, and again the
// process's descriptors. A socket that is held at both ends was open while the agent looked, so a channel with its addresses is
// its own. A socket that has closed meanwhile is no connection, and a channel that is newer belongs to the next listing.
func (l *Lister) addAgent(ctx context.Context, r *Result) error {
	if err := l.checkMemory(); err != nil {
		return &AgentError{err}
	}
	for read := 1; ; read++ {
		listing, err := l.agent.List(ctx)
		if err != nil {
			return &AgentError{err}
		}
		held, err := l.sockets.Held()
		if err != nil {
			return err
		}
		r.Rows = slices.DeleteFunc(r.Rows, func(row Row) bool { return !held[row.Inode] })
		unmatched := r.join(&listing)
		r.Incomplete = unmatched && listing.Incomplete
		// A socket that was just accepted gets its channel a moment later, so one more reading is always worth it.
		if !unmatched || read == agentReads || read > 1 && !listing.Incomplete {
			return nil
		}
	}
}

// join adds a listing to the rows that have no channel yet, and reports whether a socket of a Kafka listener still has none.
func (r *Result) join(listing *kafkaagent.Listing) (unmatched bool) {
	r.Agent, r.NodeID, r.Version = true, listing.NodeID, listing.KafkaVersion
	for _, l := range listing.Listeners {
		if at := listenerAt(r.Listeners, netip.AddrPortFrom(l.Address.Addr().Unmap().WithZone(""), l.Address.Port())); at != nil {
			at.Name, at.Protocol, at.Controller = l.Name, l.Protocol, l.Controller
		}
	}
	channels := make(map[[2]netip.AddrPort]*kafkaagent.Channel, len(listing.Channels))
	for i := range listing.Channels {
		c := &listing.Channels[i]
		// Kafka may still drain a closed connection whose addresses a new one has taken.
		if key := [2]netip.AddrPort{c.Local, c.Remote}; channels[key] == nil || c.State != protocol.StateClosing {
			channels[key] = c
		}
	}
	for i := range r.Rows {
		row := &r.Rows[i]
		if row.ConnectionID != "" {
			continue
		}
		at := listenerAt(r.Listeners, row.Local)
		row.Controller = at != nil && at.Controller
		if c := channels[[2]netip.AddrPort{row.Local, row.Remote}]; c != nil {
			row.addChannel(c)
		} else if at != nil && at.Name != "" {
			row.State, row.ListenerName, row.SecurityProtocol, unmatched = StateNoChannel, at.Name, at.Protocol, true
		}
	}
	return unmatched
}

func (r *Row) addChannel(c *kafkaagent.Channel) {
	r.ConnectionID, r.State, r.ListenerName, r.SecurityProtocol = c.ID, c.State, c.Listener, c.Protocol
	r.Principal, r.PrincipalSource = c.Principal, string(c.PrincipalSource)
	r.PrincipalType, _, _ = strings.Cut(c.Principal, ":")
	r.SoftwareName, r.SoftwareVersion = c.SoftwareName, c.SoftwareVersion
	if t := c.TLS; t != nil {
		r.TLS = &protocol.DescribeConnectionsResponseTLS{
			ProtocolVersion: t.Version, CipherSuite: t.Cipher, ServerName: t.ServerName,
			PeerSubject: t.PeerSubject, PeerSerial: t.PeerSerial, PeerNotAfter: t.PeerNotAfter,
		}
	}
	if c.SASLMechanism != "" {
		r.SASL = &protocol.DescribeConnectionsResponseSASL{Mechanism: c.SASLMechanism}
	}
}
