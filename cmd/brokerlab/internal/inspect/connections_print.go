package inspect

import (
	"bufio"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// jsonList is the output of connections list --format json. Errors lists the brokers that failed.
type jsonList[T any] struct {
	Connections []T `json:"connections"`
	// the number of connections before --limit, if it left some out
	Total     *int               `json:"total,omitempty"`
	Errors    []cli.JSONError    `json:"errors"`
	Recording bool               `json:"recording,omitempty"`
	Coverage  snapshot.Coverage  `json:"coverage"`
	Filters   map[string]string  `json:"filters,omitempty"` // the filters that were applied, by flag name
	Snapshots *snapshot.Cluster  `json:"snapshots,omitempty"`
	Sources   map[string]string  `json:"sources,omitzero"` // for Apache Kafka, the source of each field
	Processes []jsonKafkaProcess `json:"processes,omitzero"`
}

// JSONConnection is one connection of a ListClientConnections response. Fields that the broker does not know are null.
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

// printList prints the open connections: as JSON, as blocks of details with --wide, or as a table. The default table is
// that of KIP-1329. Except in kafka-client-connections.sh, it gets a node column if the rows come from several brokers
// or from a file, or if a broker failed. Processes, recordings and saved socket lists have their own columns.
func (o *connectionsOptions) printList(env cli.Env, list *listed, source *observe.Source) error {
	listsProcesses := len(o.Processes) > 0
	var err error
	switch asJSON := o.format == cli.FormatJSON; {
	case asJSON && (o.wide || listsProcesses || o.query.Saved != nil):
		document := documentOf[JSONWide](list)
		document.Snapshots = o.query.Saved
		if listsProcesses {
			document.Sources = sourcesOf(source)
			document.Processes = mapSlice(source.Listed, jsonKafkaProcessOf)
		}
		return cli.PrintJSONRows(env.Stdout, document, list.rows, list.jsonWide)
	case asJSON:
		return cli.PrintJSONRows(env.Stdout, documentOf[JSONConnection](list), list.rows, connectionToJSON)
	case len(list.rows) == 0 && list.failed != nil:
		return nil //nolint:nilerr // the caller prints the errors, and an empty table would add nothing
	case o.wide:
		w := bufio.NewWriter(env.Stdout)
		for _, r := range list.rows {
			if r.Process || r.Bare { // from an Apache Kafka process, or from a saved list without counters
				writeKafkaBlock(w, r)
			} else {
				writeWideConnection(w, r, list.pushed.Text(r))
			}
		}
		err = w.Flush() // Flush returns the first write error
	case listsProcesses:
		err = printProcessTable(env, list.rows, source)
	default:
		columns := view.ListColumns
		isFromOtherNode := func(r *observe.Row) bool { return r.NodeID != list.rows[0].NodeID }
		switch saved := o.query.Saved; {
		case saved != nil && saved.Recording:
			columns = view.RecordedKeys
		case saved != nil && saved.Fields == kafkalist.SocketFields:
			columns = "node " + view.SocketTable
		case !o.script && (saved != nil || list.failed != nil || slices.ContainsFunc(list.rows, isFromOtherNode)):
			columns = view.ListKeys
		}
		err = textfmt.PrintTable(env.Stdout, view.Connections().Pick(columns).Table(list.rows))
	}
	noteTruncated(env, len(list.rows), list.total, "connections")
	return err
}

// documentOf returns the document without its rows.
func documentOf[T any](l *listed) jsonList[T] {
	return jsonList[T]{
		Connections: []T{}, Total: totalIfTruncated(len(l.rows), l.total), Errors: cli.JSONErrors(l.failed),
		Coverage: l.coverage, Filters: l.filters,
	}
}

// mapSlice returns the result of convert for each row. It never returns nil, so that JSON shows an empty list as [].
func mapSlice[R, T any](rows []R, convert func(R) T) []T {
	all := make([]T, len(rows))
	for i, r := range rows {
		all[i] = convert(r)
	}
	return all
}

func connectionToJSON(r *observe.Row) JSONConnection {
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

// JSONWide is one connection of a DescribeConnections response: the fields of KIP-1329, and the details from TLS, SASL
// and the kernel.
type JSONWide struct {
	JSONConnection

	// These shadow the fields of JSONConnection with the same names, so that they can be null or omitted. They may be
	// unknown when the rows come from a process or a file.
	ConnectionID *string `json:"connectionId"`
	// omitted for a recording, whose rows count connections in Opens instead
	ClientPort       int32   `json:"clientPort,omitempty"`
	ListenerName     *string `json:"listenerName"`
	SecurityProtocol *string `json:"securityProtocol"`

	PrincipalSource *string     `json:"principalSource"`
	Opens           int64       `json:"opens,omitempty"`
	LocalAddress    *string     `json:"localAddress"`
	LocalPort       *int32      `json:"localPort"`
	ClientID        *string     `json:"clientId"`
	State           *string     `json:"state"`
	LastActive      *string     `json:"lastActive"`
	IdleMillis      *int64      `json:"idleMs"`
	BytesIn         *int64      `json:"bytesIn"`
	BytesOut        *int64      `json:"bytesOut"`
	SocketCookie    *uint64     `json:"socketCookie"`
	TLS             *jsonTLS    `json:"tls"`
	SASL            *jsonSASL   `json:"sasl"`
	Kernel          *jsonKernel `json:"kernel"`
	KernelSource    string      `json:"kernelSource"`
	KernelWhy       string      `json:"kernelWhy"`

	Config *jsonConfigLink `json:"config"` // null if the broker has no pushed configuration from this client
}

type jsonTLS struct {
	Version       string  `json:"version"`
	CipherSuite   string  `json:"cipherSuite"`
	ServerName    string  `json:"serverName"`
	PeerSubject   string  `json:"peerSubject"`
	PeerSerial    string  `json:"peerSerial"`
	PeerNotAfter  *string `json:"peerNotAfter"`
	PeerSerialHex string  `json:"peerSerialHex"` // the serial number in hexadecimal; PeerSerial is decimal
}

type jsonSASL struct {
	Mechanism          string  `json:"mechanism"`
	AuthenticatedSince *string `json:"authenticatedSince"`
}

type jsonKernel struct {
	State     string  `json:"state"`
	Protocol  string  `json:"protocol"`
	RTTMicros *int64  `json:"rttMicros"`
	BytesIn   *uint64 `json:"bytesIn"`
	BytesOut  *uint64 `json:"bytesOut"`
}

func (l *listed) jsonWide(r *observe.Row) JSONWide {
	counted := r.HasCounters()
	row := JSONWide{
		JSONConnection: connectionToJSON(r), Config: jsonOfPushed(l.pushed, r), PrincipalSource: orNull(r.PrincipalSource), Opens: r.Opens,
		ConnectionID: orNull(r.ConnectionID), ListenerName: orNull(r.ListenerName), SecurityProtocol: orNull(r.SecurityProtocol), ClientPort: r.ClientPort,
		LocalAddress: orNull(r.LocalAddress), LocalPort: ptrIf(r.LocalPort != 0, r.LocalPort), ClientID: r.ClientID, State: orNull(r.State),
		LastActive: textfmt.Timestamp(r.LastActive), IdleMillis: ptrIf(counted, r.IdleMillis), BytesIn: ptrIf(counted, r.BytesIn), BytesOut: ptrIf(counted, r.BytesOut),
		SocketCookie: ptrIf(counted, r.SocketCookie), KernelSource: r.KernelSource, KernelWhy: r.KernelWhy,
	}
	if t := r.TLS; t != nil {
		row.TLS = &jsonTLS{
			Version: t.ProtocolVersion, CipherSuite: t.CipherSuite, ServerName: t.ServerName,
			PeerSubject: t.PeerSubject, PeerSerial: t.PeerSerial, PeerNotAfter: textfmt.Timestamp(t.PeerNotAfter), PeerSerialHex: hexSerial(t.PeerSerial),
		}
	}
	if s := r.SASL; s != nil {
		row.SASL = &jsonSASL{Mechanism: s.Mechanism, AuthenticatedSince: textfmt.Timestamp(s.AuthenticatedSince)}
	}
	if k := r.Kernel; k != nil {
		row.Kernel = &jsonKernel{k.State, k.Protocol, ptrIf(k.RTTMicros > 0 || !r.Process, k.RTTMicros), ptrIf(counted, k.BytesIn), ptrIf(counted, k.BytesOut)}
	}
	return row
}

// writeWideConnection writes one connection for --wide: a heading line, and then the details from each source, such as
// the broker or the kernel. The config parameter describes the client's pushed configuration, and may be empty. Write
// errors are left for w.Flush to return.
func writeWideConnection(w *bufio.Writer, r *observe.Row, config string) {
	writeLine := newBlockLineWriter(w)
	writeLine("node "+strconv.Itoa(int(r.NodeID)), textfmt.Printable(r.ConnectionID), textfmt.Printable(r.Principal))
	writeLine("  broker", textfmt.Printable(r.State), textfmt.Printable(r.ListenerName)+" ("+textfmt.Printable(r.SecurityProtocol)+")",
		"software "+view.Software(r.SoftwareName, r.SoftwareVersion), "client-id "+textfmt.Printable(r.Client()))
	writeLine("", "since "+textfmt.Time(r.ConnectedSince), "idle "+(time.Duration(r.IdleMillis)*time.Millisecond).String(),
		"in "+textfmt.Bytes(uint64(max(r.BytesIn, 0))), "out "+textfmt.Bytes(uint64(max(r.BytesOut, 0))))
	writeSecurity(writeLine, r)
	if config != "" {
		writeLine("  config", config)
	}
	switch k := r.Kernel; {
	case k != nil:
		writeLine("  kernel", textfmt.Printable(k.State), "carries "+textfmt.Printable(k.Protocol), "rtt "+view.RoundTrip(k.RTTMicros), "in "+textfmt.Bytes(k.BytesIn),
			"out "+textfmt.Bytes(k.BytesOut), "(accounting: "+textfmt.Printable(r.KernelSource)+")")
	case r.KernelWhy != "":
		writeLine("  kernel", textfmt.Unknown, "("+textfmt.Printable(r.KernelWhy)+")")
	default:
		writeLine("  kernel", textfmt.Unknown, "(accounting: "+textfmt.Printable(r.KernelSource)+")")
	}
}

// newBlockLineWriter returns a function that writes one line of a connection's --wide output to w: the source of the
// facts in a padded first column, and then the facts.
func newBlockLineWriter(w *bufio.Writer) func(source string, facts ...string) {
	return func(source string, facts ...string) {
		const sourceWidth = 10
		w.WriteString(textfmt.PadGap(source, sourceWidth) + strings.Join(facts, "  ") + "\n") //nolint:errcheck // the caller's w.Flush returns any write error
	}
}

func writeSecurity(line func(source string, facts ...string), r *observe.Row) {
	if t := r.TLS; t != nil {
		line("  tls", textfmt.Printable(t.ProtocolVersion), textfmt.Printable(t.CipherSuite), "server-name "+textfmt.Printable(t.ServerName))
		if t.PeerSubject != "" {
			line("", "peer "+textfmt.Printable(t.PeerSubject), "serial "+textfmt.Printable(hexSerial(t.PeerSerial)), "until "+textfmt.Time(t.PeerNotAfter))
		}
	}
	if s := r.SASL; s != nil {
		line("  sasl", textfmt.Printable(s.Mechanism), "since "+textfmt.Time(s.AuthenticatedSince))
	}
}

// hexSerial converts a certificate's serial number to the form of openssl x509 -serial. It leaves other text as it is.
func hexSerial(decimal string) string {
	n, ok := new(big.Int).SetString(decimal, 10)
	if !ok {
		return decimal
	}
	return fmt.Sprintf("%.*X", 2*max(len(n.Bytes()), 1), n)
}

// orNull returns a pointer to s, or nil, which is null in JSON, if s is empty.
func orNull(s string) *string { return ptrIf(s != "", s) }

// ptrIf returns a pointer to value if it is known. Otherwise it returns nil, which is null in JSON.
func ptrIf[T any](known bool, value T) *T {
	if !known {
		return nil
	}
	return &value
}

// jsonConfigLink refers to the configuration that a connection's client pushed. ID is the number under which "brokerlab
// clients" lists that client.
type jsonConfigLink struct {
	ID         int64   `json:"id"`
	Ambiguous  bool    `json:"ambiguous"`
	LastPushed *string `json:"lastPushed"` // null if the configuration is ambiguous
	Exact      bool    `json:"overThisConnection"`
}

func jsonOfPushed(l observe.Pushed, r *observe.Row) *jsonConfigLink {
	p, k, exact := l.Lookup(r)
	switch {
	case p == nil || r.Process:
		return nil
	case !exact && p.Ambiguous():
		return &jsonConfigLink{ID: p.ID, Ambiguous: true}
	}
	return &jsonConfigLink{ID: p.ID, LastPushed: textfmt.Timestamp(k.LastPushed), Exact: exact}
}
