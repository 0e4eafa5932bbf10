package view

import (
	"cmp"
	"math"
	"net/netip"
	"strconv"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// Row is a connection, open or closed.
type Row = observe.Row

// The columns of [Connections] that each table has, or can be sorted by.
const (
	ListColumns  = "connection-id principal client-address port listener protocol software connected-since" // those of KIP-1329
	ListKeys     = "node " + ListColumns
	WideKeys     = ListKeys + " client-id state idle in out rtt certificate-until"
	ProcessKeys  = WideKeys + " local-address local-port tcp-state"
	RecordedKeys = "node client-address local-port principal listener protocol software opens"
	ClosedKeys   = ListKeys + " closed-at lasted reason in out"
	SocketTable  = "client-address port local-address local-port tcp-state idle in out rtt"
	ClosedTable  = "closed-at lasted reason principal client listener in out"
	ClosingTable = "node client principal listener software idle"
	ClosedPage   = "client-address port reason principal listener software closed-at lasted"
	DetailPage   = "connection-id state principal listener protocol local-address local-port software client-id connected-since idle in out rtt"

	ClosedDetailPage = "connection-id reason principal listener protocol software client-id connected-since closed-at lasted in out"
)

// OpenPage returns the columns of a page's open connections. connectTimes says that some connection has one.
func OpenPage(fields kafkalist.Fields, connectTimes bool) string {
	names := "client-address port"
	add := func(shown bool, more string) {
		if shown {
			names += " " + more
		}
	}
	named, own := fields >= kafkalist.AgentFields, fields == kafkalist.BrokerFields
	add(!named, "local-address local-port")
	add(named, "principal")
	add(fields >= kafkalist.RunFields, "listener protocol")
	add(named, "software")
	add(own, "client-id")
	add(named, "state")
	add(own || connectTimes, "connected-since")
	add(true, "idle in out")
	add(!own, "rtt")
	return names
}

// Connections returns all columns of connections. closed-at, lasted and reason are only for closed ones.
func Connections() Columns[Row] {
	bytes := func(name, title string, value func(*Row) int64) Column[Row] {
		return counter(name, title, value, func(n int64) string { return textfmt.Bytes(uint64(max(n, 0))) })
	}
	kernel := func(r *Row) *protocol.DescribeConnectionsResponseKernel {
		return cmp.Or(r.Kernel, new(protocol.DescribeConnectionsResponseKernel))
	}
	return Columns[Row]{
		number("node", "Node", func(r *Row) int32 { return r.NodeID }).cell(Node),
		text("connection-id", "Connection ID", func(r *Row) string { return r.ConnectionID }).inTerminal("", connectionID),
		text("principal", "Principal", func(r *Row) string { return r.Principal }),
		address("client-address", "Client address", func(r *Row) string { return r.ClientAddress }),
		number("port", "Port", func(r *Row) int32 { return r.ClientPort }),
		text("client", "Client", Client),
		address("local-address", "Local address", func(r *Row) string { return r.LocalAddress }),
		number("local-port", "Local port", func(r *Row) int32 { return r.LocalPort }),
		text("listener", "Listener", func(r *Row) string { return r.ListenerName }),
		text("protocol", "Protocol", func(r *Row) string { return r.SecurityProtocol }),
		text("software", "Software", func(r *Row) string { return Software(r.SoftwareName, r.SoftwareVersion) }),
		sorted("client-id", "Client ID", (*Row).Client, textfmt.ShownName),
		text("state", "State", func(r *Row) string { return r.State }),
		text("tcp-state", "TCP state", func(r *Row) string { return kernel(r).State }),
		sorted("connected-since", "Connected since", func(r *Row) int64 { return r.ConnectedSince }, textfmt.Time),
		number("idle", "Idle", func(r *Row) int64 { return r.IdleMillis }).cell(idle),
		bytes("in", "In", func(r *Row) int64 { return r.BytesIn }),
		bytes("out", "Out", func(r *Row) int64 { return r.BytesOut }),
		counter("rtt", "RTT", func(r *Row) int64 { return kernel(r).RTTMicros }, RoundTrip),
		sorted("certificate-until", "Certificate until", func(r *Row) int64 {
			if r.TLS == nil {
				return 0
			}
			return r.TLS.PeerNotAfter
		}, textfmt.Time),
		number("opens", "Opens", func(r *Row) int64 { return r.Opens }),
		sorted("closed-at", "Closed at", func(r *Row) int64 { return r.End.At }, textfmt.Time).
			inTerminal("AGO", func(r *Row) string { return textfmt.Age(r.End.Ago()) }),
		number("lasted", "Lasted", func(r *Row) int64 { return int64(r.Lifetime()) }).cell(func(r *Row) string { return textfmt.Age(r.Lifetime()) }),
		text("reason", "Reason", func(r *Row) string { return r.End.Reason }),
	}
}

// counter declares a column that is unknown for a row without counters.
func counter(name, title string, value func(*Row) int64, format func(int64) string) Column[Row] {
	return number(name, title, value).cell(func(r *Row) string {
		if !r.HasCounters() {
			return textfmt.Unknown
		}
		return format(value(r))
	})
}

// Node returns the ID of a connection's broker.
func Node(r *Row) string {
	return observe.Count{N: int64(r.NodeID), Known: r.NodeID != kafkalist.UnknownNode}.String()
}

func connectionID(r *Row) string {
	if r.State == kafkalist.StateNoChannel {
		return r.State
	}
	return textfmt.Printable(r.ConnectionID)
}

func idle(r *Row) string {
	switch d := time.Duration(r.IdleMillis) * time.Millisecond; {
	case !r.HasCounters():
		return textfmt.Unknown
	case !r.Process:
		return textfmt.Age(d)
	case d > time.Second:
		return d.Truncate(time.Second).String()
	default:
		return d.String()
	}
}

// Client returns the client's address and port, in the shortest notation.
func Client(r *Row) string {
	a, err := netip.ParseAddr(r.ClientAddress)
	if err != nil || r.ClientPort < 0 || r.ClientPort > math.MaxUint16 {
		return textfmt.Printable(r.ClientAddress) + ":" + strconv.Itoa(int(r.ClientPort))
	}
	return textfmt.Printable(netip.AddrPortFrom(a, uint16(r.ClientPort)).String())
}
