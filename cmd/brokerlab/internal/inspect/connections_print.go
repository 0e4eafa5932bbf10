package inspect

import (
	"bufio"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// jsonList is the document of --format json. Errors are those of brokers that did not answer.
type jsonList[T any] struct {
	Connections []T             `json:"connections"`
	Total       *int            `json:"total,omitempty"` // connections before --limit, where that has left some out
	Errors      []cli.JSONError `json:"errors"`
}

// JSONConnection is one connection of ListClientConnections; what the broker does not know is null.
type JSONConnection struct {
	NodeID           int32   `json:"nodeId"`
	ConnectionID     string  `json:"connectionId"`
	Principal        *string `json:"principal"`
	PrincipalType    *string `json:"principalType"`
	ClientAddress    string  `json:"clientAddress"`
	ClientPort       int32   `json:"clientPort"`
	ListenerName     string  `json:"listenerName"`
	SecurityProtocol string  `json:"securityProtocol"`
	SoftwareName     *string `json:"softwareName"`
	SoftwareVersion  *string `json:"softwareVersion"`
	ConnectedSince   *string `json:"connectedSince"`
}

// printList prints the list of KIP-1329; where more than one broker was asked, with a column before it that names the broker, but for
// the script, whose table is the KIP's.
func (o *connectionsOptions) printList(env cli.Env, rows []admin.ClientConnection, total int, err error) error {
	if o.format == cli.FormatJSON {
		list := jsonList[JSONConnection]{Connections: make([]JSONConnection, len(rows)), Total: cutTotal(len(rows), total), Errors: cli.JSONErrors(err)}
		for i := range rows {
			list.Connections[i] = jsonOf(&rows[i])
		}
		return cli.PrintJSON(env.Stdout, list)
	}
	if len(rows) == 0 && err != nil {
		return nil //nolint:nilerr // the errors say all that there is
	}
	several := err != nil || slices.ContainsFunc(rows, func(r admin.ClientConnection) bool { return r.NodeID != rows[0].NodeID })
	if err := textfmt.PrintTable(env.Stdout, listTable(rows, several && !o.script)); err != nil {
		return err
	}
	return noteCut(env, len(rows), total, "connections")
}

func listTable(rows []admin.ClientConnection, withNode bool) [][]string {
	table := [][]string{{"NODE", "CONNECTION-ID", "PRINCIPAL", "CLIENT-ADDRESS", "PORT", "LISTENER", "PROTOCOL", "SOFTWARE", "CONNECTED-SINCE"}}
	for i := range rows {
		r := &rows[i]
		table = append(table, []string{
			strconv.Itoa(int(r.NodeID)), textfmt.Shown(r.ConnectionID), textfmt.Shown(r.Principal), textfmt.Shown(r.ClientAddress), strconv.Itoa(int(r.ClientPort)),
			textfmt.Shown(r.ListenerName), textfmt.Shown(r.SecurityProtocol), view.Software(r.SoftwareName, r.SoftwareVersion), textfmt.Time(r.ConnectedSince),
		})
	}
	if !withNode {
		for i := range table {
			table[i] = table[i][1:]
		}
	}
	return table
}

func jsonOf(r *admin.ClientConnection) JSONConnection {
	return JSONConnection{
		NodeID:           r.NodeID,
		ConnectionID:     r.ConnectionID,
		Principal:        orNull(r.Principal),
		PrincipalType:    orNull(r.PrincipalType),
		ClientAddress:    r.ClientAddress,
		ClientPort:       r.ClientPort,
		ListenerName:     r.ListenerName,
		SecurityProtocol: r.SecurityProtocol,
		SoftwareName:     orNull(r.SoftwareName),
		SoftwareVersion:  orNull(r.SoftwareVersion),
		ConnectedSince:   textfmt.Timestamp(r.ConnectedSince),
	}
}

// JSONWide is one connection of DescribeConnections: what KIP-1329 has, and what each source adds.
type JSONWide struct {
	JSONConnection

	LocalAddress string      `json:"localAddress"`
	LocalPort    int32       `json:"localPort"`
	ClientID     *string     `json:"clientId"`
	State        string      `json:"state"`
	LastActive   *string     `json:"lastActive"`
	IdleMillis   int64       `json:"idleMs"`
	BytesIn      int64       `json:"bytesIn"`
	BytesOut     int64       `json:"bytesOut"`
	SocketCookie uint64      `json:"socketCookie"`
	TLS          *jsonTLS    `json:"tls"`
	SASL         *jsonSASL   `json:"sasl"`
	Kernel       *jsonKernel `json:"kernel"`
	KernelSource string      `json:"kernelSource"`
	KernelWhy    string      `json:"kernelWhy"`

	Config *jsonConfigLink `json:"config"` // null where the broker keeps none of its client
}

type jsonTLS struct {
	Version      string  `json:"version"`
	CipherSuite  string  `json:"cipherSuite"`
	ServerName   string  `json:"serverName"`
	PeerSubject  string  `json:"peerSubject"`
	PeerSerial   string  `json:"peerSerial"`
	PeerNotAfter *string `json:"peerNotAfter"`
}

type jsonSASL struct {
	Mechanism          string  `json:"mechanism"`
	AuthenticatedSince *string `json:"authenticatedSince"`
}

type jsonKernel struct {
	State     string `json:"state"`
	Protocol  string `json:"protocol"`
	RTTMicros int64  `json:"rttMicros"`
	BytesIn   uint64 `json:"bytesIn"`
	BytesOut  uint64 `json:"bytesOut"`
}

// printWide prints all that is known of each connection, one block each.
func (o *connectionsOptions) printWide(env cli.Env, rows []admin.Connection, links configLinks, total int, err error) error {
	if o.format == cli.FormatJSON {
		list := jsonList[JSONWide]{Connections: make([]JSONWide, len(rows)), Total: cutTotal(len(rows), total), Errors: cli.JSONErrors(err)}
		for i := range rows {
			list.Connections[i] = jsonWideOf(&rows[i])
			list.Connections[i].Config = links.json(&rows[i])
		}
		return cli.PrintJSON(env.Stdout, list)
	}
	w := bufio.NewWriter(env.Stdout)
	for i := range rows {
		writeBlock(w, &rows[i], links.text(&rows[i]))
	}
	if err := w.Flush(); err != nil { // remembers the first error
		return err
	}
	return noteCut(env, len(rows), total, "connections")
}

// listedOf is a connection in the shape of KIP-1329.
func listedOf(r *admin.Connection) admin.ClientConnection {
	return admin.ClientConnection{
		NodeID: r.NodeID,
		ListClientConnectionsResponseConnection: protocol.ListClientConnectionsResponseConnection{
			ConnectionID: r.ConnectionID, Principal: r.Principal, PrincipalType: r.PrincipalType, ClientAddress: r.ClientAddress,
			ClientPort: r.ClientPort, ListenerName: r.ListenerName, SecurityProtocol: r.SecurityProtocol,
			SoftwareName: r.SoftwareName, SoftwareVersion: r.SoftwareVersion, ConnectedSince: r.ConnectedSince,
		},
	}
}

// wideColumns are what --wide can be sorted by.
func wideColumns() []column[admin.Connection] {
	return append(
		listColumns(listedOf),
		by("client-id", func(r *admin.Connection) string {
			if r.ClientID == nil {
				return ""
			}
			return *r.ClientID
		}),
		by("state", func(r *admin.Connection) string { return r.State }),
		by("idle", func(r *admin.Connection) int64 { return r.IdleMillis }),
		by("in", func(r *admin.Connection) int64 { return r.BytesIn }),
		by("out", func(r *admin.Connection) int64 { return r.BytesOut }),
		by("rtt", func(r *admin.Connection) int64 {
			if r.Kernel == nil {
				return 0
			}
			return r.Kernel.RTTMicros
		}),
		by("certificate-until", func(r *admin.Connection) int64 {
			if r.TLS == nil {
				return 0
			}
			return r.TLS.PeerNotAfter
		}),
	)
}

func jsonWideOf(r *admin.Connection) JSONWide {
	listed := listedOf(r)
	row := JSONWide{
		JSONConnection: jsonOf(&listed),
		LocalAddress:   r.LocalAddress, LocalPort: r.LocalPort, ClientID: r.ClientID, State: r.State,
		LastActive: textfmt.Timestamp(r.LastActive), IdleMillis: r.IdleMillis, BytesIn: r.BytesIn, BytesOut: r.BytesOut,
		SocketCookie: r.SocketCookie, KernelSource: r.KernelSource, KernelWhy: r.KernelWhy,
	}
	if t := r.TLS; t != nil {
		row.TLS = &jsonTLS{
			Version: t.ProtocolVersion, CipherSuite: t.CipherSuite, ServerName: t.ServerName,
			PeerSubject: t.PeerSubject, PeerSerial: t.PeerSerial, PeerNotAfter: textfmt.Timestamp(t.PeerNotAfter),
		}
	}
	if s := r.SASL; s != nil {
		row.SASL = &jsonSASL{Mechanism: s.Mechanism, AuthenticatedSince: textfmt.Timestamp(s.AuthenticatedSince)}
	}
	if k := r.Kernel; k != nil {
		row.Kernel = &jsonKernel{State: k.State, Protocol: k.Protocol, RTTMicros: k.RTTMicros, BytesIn: k.BytesIn, BytesOut: k.BytesOut}
	}
	return row
}

// writeBlock writes one connection: a line that names it, then a line for each source with what that source knows. The
// writer keeps the first error for Flush.
func writeBlock(w *bufio.Writer, r *admin.Connection, config string) {
	line := blockLines(w)
	line("node "+strconv.Itoa(int(r.NodeID)), textfmt.Shown(r.ConnectionID), textfmt.Shown(r.Principal))
	client := textfmt.Unknown
	if r.ClientID != nil {
		client = textfmt.Shown(*r.ClientID)
	}
	line("  broker", textfmt.Shown(r.State), textfmt.Shown(r.ListenerName)+" ("+textfmt.Shown(r.SecurityProtocol)+")",
		"software "+view.Software(r.SoftwareName, r.SoftwareVersion), "client-id "+client)
	line("", "since "+textfmt.Time(r.ConnectedSince), "idle "+(time.Duration(r.IdleMillis)*time.Millisecond).String(),
		"in "+textfmt.Bytes(uint64(max(r.BytesIn, 0))), "out "+textfmt.Bytes(uint64(max(r.BytesOut, 0))))
	writeSecurity(line, r)
	if config != "" {
		line("  config", config)
	}
	switch k := r.Kernel; {
	case k != nil:
		line("  kernel", textfmt.Shown(k.State), "carries "+textfmt.Shown(k.Protocol), "rtt "+view.RoundTrip(k.RTTMicros), "in "+textfmt.Bytes(k.BytesIn),
			"out "+textfmt.Bytes(k.BytesOut), "(accounting: "+textfmt.Shown(r.KernelSource)+")")
	case r.KernelWhy != "":
		line("  kernel", textfmt.Unknown, "("+textfmt.Shown(r.KernelWhy)+")")
	default:
		line("  kernel", textfmt.Unknown, "(accounting: "+textfmt.Shown(r.KernelSource)+")")
	}
}

// blockLines returns the function that writes one line of a block.
func blockLines(w *bufio.Writer) func(source string, facts ...string) {
	return func(source string, facts ...string) {
		w.WriteString(textfmt.PadGap(source, 10) + strings.Join(facts, "  ") + "\n") //nolint:errcheck // Flush returns it
	}
}

func writeSecurity(line func(source string, facts ...string), r *admin.Connection) {
	if t := r.TLS; t != nil {
		line("  tls", textfmt.Shown(t.ProtocolVersion), textfmt.Shown(t.CipherSuite), "server-name "+textfmt.Shown(t.ServerName))
		if t.PeerSubject != "" {
			line("", "peer "+textfmt.Shown(t.PeerSubject), "serial "+textfmt.Shown(t.PeerSerial), "until "+textfmt.Time(t.PeerNotAfter))
		}
	}
	if s := r.SASL; s != nil {
		line("  sasl", textfmt.Shown(s.Mechanism), "since "+textfmt.Time(s.AuthenticatedSince))
	}
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
