package listing

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// clientAndRow returns a client's record and the list row that matches it.
func clientAndRow(port uint16, started time.Time) (fleet.Record, admin.ClientConnection) {
	client := fleet.Record{
		Group: "g", Principal: "User:alice", Listener: "SSL", Protocol: fleet.SSL, Software: "tool",
		SoftwareVersion: "1.0",
		Local:           netip.AddrPortFrom(netip.MustParseAddr("2001:db8::1"), port), Started: started,
		Ready: 10 * time.Millisecond, Outcome: fleet.Up,
	}
	var row admin.ClientConnection
	row.ConnectionID = "id"
	row.Principal = "User:alice"
	row.ListenerName = "SSL"
	row.SecurityProtocol = "SSL"
	row.ClientAddress, row.ClientPort = "2001:db8:0:0:0:0:0:1", int32(port)
	row.SoftwareName, row.SoftwareVersion = "tool", "1.0"
	row.ConnectedSince = started.UnixMilli()
	return client, row
}

func TestDifferencesReportsEveryMismatch(t *testing.T) {
	now := time.Now()
	one, oneRow := clientAndRow(1, now)
	two, twoRow := clientAndRow(2, now)
	clients, rows := []fleet.Record{one, two}, []admin.ClientConnection{oneRow, twoRow}
	if got := differences(clients, rows); len(got) != 0 {
		t.Fatalf("differences of equals = %v, want none", got)
	}
	// editRows returns the two rows, with the change applied to a copy of the second row.
	editRows := func(change func(*admin.ClientConnection)) []admin.ClientConnection {
		other := twoRow
		change(&other)
		return []admin.ClientConnection{oneRow, other}
	}
	// A client may use the same address and port for a connection to another listener.
	three, threeRow := clientAndRow(1, now)
	three.Listener, threeRow.ListenerName = "OTHER", "OTHER"
	if got := differences(append(clients, three), append(rows, threeRow)); len(got) != 0 {
		t.Errorf("differences of equals with a port that is used twice = %v, want none", got)
	}
	for _, test := range []struct {
		name string
		rows []admin.ClientConnection
		want string
	}{
		{"missing", rows[:1], "is up but not listed"},
		{"twice", []admin.ClientConnection{oneRow, twoRow, twoRow}, "listed twice"},
		{"a stranger", editRows(func(r *admin.ClientConnection) { r.ClientPort = 3 }), "not a client of this spec"},
		{"no address", editRows(func(r *admin.ClientConnection) { r.ClientAddress = "x" }), "is not an address"},
		{"no port", editRows(func(r *admin.ClientConnection) { r.ClientPort = 0 }), "is not an address"},
		{
			"principal", editRows(func(r *admin.ClientConnection) { r.Principal = "User:bob" }),
			`principal = "User:bob", want "User:alice"`,
		},
		{
			"listener", editRows(func(r *admin.ClientConnection) { r.ListenerName = "ssl" }),
			"at ssl is listed as id but is not a client of this spec",
		},
		{"protocol", editRows(func(r *admin.ClientConnection) { r.SecurityProtocol = "PLAINTEXT" }), "protocol ="},
		{"software", editRows(func(r *admin.ClientConnection) { r.SoftwareName = "unknown" }), "software name ="},
		{"version", editRows(func(r *admin.ClientConnection) { r.SoftwareVersion = "" }), "software version ="},
		{"since never", editRows(func(r *admin.ClientConnection) { r.ConnectedSince = 0 }), "since ="},
		{"since later", editRows(func(r *admin.ClientConnection) { r.ConnectedSince += 5000 }), "since ="},
	} {
		if got := strings.Join(differences(clients, test.rows), "\n"); !strings.Contains(got, test.want) {
			t.Errorf("%s: differences = %q, want %q in it", test.name, got, test.want)
		}
	}
}

func TestContradictionsIgnoresOnlyConnectionsInTransit(t *testing.T) {
	const lag = time.Second
	requested := time.Now()
	received := requested.Add(100 * time.Millisecond)
	afterRequest := requested.Add
	for _, test := range []struct {
		name string
		// started and ended are relative to the list request. The ended field is 0 for a client that is still
		// connected.
		started, ended time.Duration
		listed         bool
		fine           bool
	}{
		{"up and listed", -time.Second, 0, true, true},
		{"up and not listed", -time.Second, 0, false, false},
		{"came meanwhile, not listed", 20 * time.Millisecond, 0, false, true},
		{"came meanwhile, listed", 20 * time.Millisecond, 0, true, true},
		{"came later, listed", 200 * time.Millisecond, 0, true, false},
		{"went meanwhile, not listed", -time.Second, 50 * time.Millisecond, false, true},
		{"went meanwhile, listed", -time.Second, 50 * time.Millisecond, true, true},
		{"went just before, still listed", -time.Second, -500 * time.Millisecond, true, true},
		{"went long before, still listed", -5 * time.Second, -2 * time.Second, true, false},
		{"went after the answer, not listed", -time.Second, 200 * time.Millisecond, false, false},
	} {
		client, row := clientAndRow(1, afterRequest(test.started))
		if test.ended != 0 {
			client.Ended = afterRequest(test.ended)
		}
		s := snapshot{requested: requested, received: received}
		if test.listed {
			s.rows = append(s.rows, row)
		}
		if got := s.contradictions([]fleet.Record{client}, lag); (len(got) == 0) != test.fine {
			t.Errorf("%s: contradictions = %v, want fine = %v", test.name, got, test.fine)
		}
	}
}

func TestContradictionsTreatsAReusedPortAsANewClient(t *testing.T) {
	requested := time.Now()
	old, _ := clientAndRow(1, requested.Add(-time.Minute))
	old.Ended = requested.Add(-50 * time.Second)
	again, row := clientAndRow(1, requested.Add(-time.Second))
	s := snapshot{requested: requested, received: requested.Add(time.Millisecond), rows: []admin.ClientConnection{row}}
	if got := s.contradictions([]fleet.Record{old, again}, time.Second); len(got) != 0 {
		t.Errorf("contradictions = %v, want none", got)
	}
}

func TestSpellingsMeanTheSameAddress(t *testing.T) {
	for _, text := range []string{"10.1.0.7", "2001:db8::1", "fd00:1:0:2::30", "::1"} {
		addr := netip.MustParseAddr(text)
		for _, s := range addressSpellings(addr) {
			got, err := netip.ParseAddr(s)
			if err != nil || got.Unmap() != addr {
				t.Errorf("spelling %q of %s = %v, %v", s, text, got, err)
			}
		}
	}
}
