// Package recording counts the clients that connect to brokers on this machine over time. eBPF counts every opened
// connection, and periodic polls identify the connections that they see. The other connections stay unidentified: they
// are never assigned the principal of another connection from the same address.
package recording

import (
	"net/netip"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/observe"
)

// MaxRows limits the rows with a principal.
const MaxRows = 100_000

// Row counts the connections from one address to one port with the same principal and software, or with none identified.
type Row struct {
	NodeID           int32      `json:"nodeId"`
	ClientAddress    netip.Addr `json:"clientAddress"`
	LocalPort        uint16     `json:"localPort"`
	ListenerName     string     `json:"listenerName,omitempty"`
	SecurityProtocol string     `json:"securityProtocol,omitempty"`
	Principal        string     `json:"principal,omitempty"`
	PrincipalSource  string     `json:"principalSource,omitempty"`
	SoftwareName     string     `json:"softwareName,omitempty"`
	SoftwareVersion  string     `json:"softwareVersion,omitempty"`
	SASL             struct {
		Mechanism string `json:"mechanism"`
	} `json:"sasl,omitzero"`
	Opens       int64 `json:"opens"`                 // including those of OpenAtStart
	OpenAtStart int64 `json:"openAtStart,omitempty"` // the connections that were open when the recording began
}

// NewOpens returns how many connections were opened during the recording.
func (r *Row) NewOpens() int64 { return r.Opens - r.OpenAtStart }

// source returns the part of r by which the kernel counts.
func (r *Row) source() Row {
	return Row{NodeID: r.NodeID, ClientAddress: r.ClientAddress, LocalPort: r.LocalPort}
}

// tally counts each identified connection once, after it has closed.
type tally struct {
	counts  map[Row]int64       // the number of connections for each distinct row; the counts are 0 in the keys
	atStart map[Row]int64       // of those, the connections of the first poll
	recent  map[string]sighting // the recently seen connections, by node and connection ID
	first   map[string]bool     // the connections of the first poll, identified or not; nil before that poll
}

func newTally() *tally {
	return &tally{counts: map[Row]int64{}, atStart: map[Row]int64{}, recent: map[string]sighting{}}
}

type sighting struct {
	row *Row
	age int // in polls
}

// see takes the connections of one poll. The closed history shortens a long principal, and gives a failed TLS handshake an anonymous one.
func (t *tally) see(rows []*observe.Row) {
	if t.first == nil {
		t.first = map[string]bool{}
		for _, r := range rows {
			t.first[idOf(r)] = true
		}
	}
	for _, r := range rows {
		id := idOf(r)
		row := t.recent[id].row
		open := r.End == nil && r.State != "handshaking" && r.State != "authenticating"
		closed := r.End != nil && r.BytesOut > 0 && r.End.Failure == nil && !strings.HasSuffix(r.Principal, "…")
		if r.Principal != "" && (open || closed && row == nil) {
			row = rowOf(r)
		}
		if row != nil {
			t.recent[id] = sighting{row: row}
		}
	}
	t.retire(3) // a poll can miss a connection, and the closed history can have it one poll late
}

// retire counts the connections that were last seen this many polls ago. Those for which there is no room stay unidentified.
func (t *tally) retire(age int) {
	for id, s := range t.recent {
		if t.recent[id] = (sighting{s.row, s.age + 1}); s.age < age {
			continue
		}
		delete(t.recent, id)
		if t.counts[*s.row] == 0 && len(t.counts) >= MaxRows {
			continue
		}
		t.counts[*s.row]++
		if t.first[id] {
			t.atStart[*s.row]++
		}
	}
}

func idOf(r *observe.Row) string { return strconv.Itoa(int(r.NodeID)) + " " + r.Key() }

func rowOf(r *observe.Row) *Row {
	row := &Row{
		NodeID: r.NodeID, ClientAddress: r.Remote.Addr(), LocalPort: r.Local.Port(), ListenerName: r.ListenerName, SecurityProtocol: r.SecurityProtocol,
		Principal: r.Principal, PrincipalSource: r.PrincipalSource, SoftwareName: r.SoftwareName, SoftwareVersion: r.SoftwareVersion,
	}
	if r.End != nil { // only its ID has the port: it begins with ADDRESS:PORT and a hyphen
		local, _, _ := strings.Cut(r.ConnectionID, "-")
		port, _ := strconv.ParseUint(local[strings.LastIndexByte(local, ':')+1:], 10, 16) // finish reports port 0 as not counted
		row.LocalPort = uint16(port)
	} else if r.SASL != nil {
		row.SASL.Mechanism = r.SASL.Mechanism
	}
	return row
}
