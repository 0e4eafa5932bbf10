package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// row is a connection of one document.
type row struct {
	Connection

	node int32 // -1 if it is unknown
}

// jsonRow is a saved row. Most fields have the names of the embedded ones. A null leaves the zero value.
type jsonRow struct {
	admin.Connection

	NodeID     *int32 `json:"nodeId"`
	ClientPort uint16 `json:"clientPort"`
	LocalPort  uint16 `json:"localPort"`
	IdleMillis *int64 `json:"idleMs"`
	Opens      uint64 `json:"opens"`

	PrincipalSource, ClosedAt  string
	ConnectedSince, LastActive time.Time
	TLS                        *struct {
		Version, CipherSuite, ServerName, PeerSubject, PeerSerial string
		PeerNotAfter                                              time.Time
	}
	SASL struct {
		Mechanism          string
		AuthenticatedSince time.Time
	}
}

// whole returns all fields of a row that [jsonRow.row] has accepted.
func (j *jsonRow) whole(c *Connection) *kafkalist.Row {
	millis := func(t time.Time) int64 { return max(t.UnixMilli(), 0) }
	r := &kafkalist.Row{Connection: j.Connection, PrincipalSource: j.PrincipalSource, Bare: j.IdleMillis == nil, Local: c.Local}
	r.Remote, r.ClientPort, r.LocalPort = netip.AddrPortFrom(c.Client.Addr().WithZone(""), j.ClientPort), int32(j.ClientPort), int32(max(j.LocalPort, c.Local.Port()))
	r.ConnectedSince, r.LastActive, r.IdleMillis = millis(j.ConnectedSince), millis(j.LastActive), *cmp.Or(j.IdleMillis, new(int64))
	r.ClientAddress = acl.HostText(c.Client.Addr())
	if t := j.TLS; t != nil {
		r.TLS = &protocol.DescribeConnectionsResponseTLS{
			ProtocolVersion: t.Version, CipherSuite: t.CipherSuite, ServerName: t.ServerName,
			PeerSubject: t.PeerSubject, PeerSerial: t.PeerSerial, PeerNotAfter: millis(t.PeerNotAfter),
		}
	}
	if j.SASL.Mechanism != "" {
		r.SASL = &protocol.DescribeConnectionsResponseSASL{Mechanism: j.SASL.Mechanism, AuthenticatedSince: millis(j.SASL.AuthenticatedSince)}
	}
	return r
}

var errClosed = errors.New("not a snapshot: this is the output of --closed, whose connections have ended: list the open ones without it")

func (j *jsonRow) row() (row, error) {
	client, ok := parseAddr(j.ClientAddress)
	switch {
	case j.ClosedAt != "":
		return row{}, errClosed
	case !ok:
		return row{}, fmt.Errorf("invalid clientAddress %.100q: want an IP address", j.ClientAddress)
	case j.Principal != "" && !strings.Contains(j.Principal, ":"):
		return row{}, fmt.Errorf("invalid principal %.100q: want Type:name, such as User:alice, or null", j.Principal)
	}
	r := row{node: -1, Connection: Connection{
		Client: netip.AddrPortFrom(client, j.ClientPort), Local: j.local(), Opens: int(min(max(j.Opens, 1), 1<<38)), // no sum overflows
		Listener: strings.ToUpper(j.ListenerName), Protocol: strings.ToUpper(j.SecurityProtocol),
		TLS: j.Kernel != nil && strings.EqualFold(j.Kernel.Protocol, "tls"), Mechanism: j.SASL.Mechanism,
		Software: reported(j.SoftwareName), SoftwareVersion: reported(j.SoftwareVersion),
	}}
	switch r.Protocol {
	case "", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL":
	default:
		return row{}, fmt.Errorf("invalid securityProtocol %.100q: want PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL or null", j.SecurityProtocol)
	}
	if j.NodeID != nil {
		r.node = max(*j.NodeID, -1)
	}
	if j.Principal != "" && j.State != "handshaking" && j.State != "authenticating" {
		r.Principal, r.Unconfirmed = j.Principal, !slices.Contains([]string{"", "principal-builder", kafkalist.SourceAssumed}, j.PrincipalSource)
		r.Assumed = j.PrincipalSource == kafkalist.SourceAssumed
	}
	return r, nil
}

// reported returns "" for Kafka's placeholder for software that a client has not reported.
func reported(text string) string {
	if text == "unknown" {
		return ""
	}
	return text
}

// local returns the broker's end. The plain list has it only in the connection ID, which begins with ADDRESS:PORT and a hyphen.
func (j *jsonRow) local() netip.AddrPort {
	if a, ok := parseAddr(j.LocalAddress); ok {
		return netip.AddrPortFrom(a, j.LocalPort)
	}
	for end, c := range j.ConnectionID[:min(len(j.ConnectionID), 100)] {
		if c != '-' {
			continue
		}
		colon := strings.LastIndexByte(j.ConnectionID[:end], ':')
		port, err := strconv.ParseUint(j.ConnectionID[colon+1:end], 10, 16) // an IPv6 zone can have a hyphen too
		if a, ok := parseAddr(j.ConnectionID[:max(colon, 0)]); ok && err == nil {
			return netip.AddrPortFrom(a, uint16(port))
		}
	}
	return netip.AddrPortFrom(netip.Addr{}, j.LocalPort) // a recording has only the port
}

// parseAddr reads an address as Go or Java prints it. Java, and so Kafka's authorizer, takes an IPv4-mapped address for IPv4.
func parseAddr(text string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	return a.Unmap(), err == nil
}
