package listing

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// endpoint identifies a connection by the client's address and the listener, because one port can be connected to
// several listeners at the same time.
type endpoint struct {
	from     netip.AddrPort
	listener string
}

func (e endpoint) String() string { return fmt.Sprintf("%v at %s", e.from, e.listener) }

// differences compares the broker's list with the records of the connected clients. It returns one line for each client
// that is not listed, each row without a client, each duplicate row, and each field that differs.
func differences(clients []fleet.Record, rows []admin.ClientConnection) []string {
	var out []string
	missing := map[endpoint]*fleet.Record{}
	for i := range clients {
		missing[endpoint{clients[i].Local, clients[i].Listener}] = &clients[i]
	}
	seen := map[endpoint]bool{}
	for i := range rows {
		row := &rows[i]
		address, err := clientAddress(row)
		if err != nil {
			out = append(out, err.Error())
			continue
		}
		from := endpoint{address, row.ListenerName}
		if seen[from] {
			out = append(out, fmt.Sprintf("%v is listed twice", from))
		}
		seen[from] = true
		client, ok := missing[from]
		if !ok {
			out = append(out, fmt.Sprintf("%v is listed as %s but is not a client of this spec",
				from, row.ConnectionID))
			continue
		}
		delete(missing, from)
		for _, d := range fieldDifferences(client, row) {
			out = append(out, fmt.Sprintf("%v (%s): %s", from, client.Group, d))
		}
	}
	for from, client := range missing {
		out = append(out, fmt.Sprintf("%v (%s) is up but not listed", from, client.Group))
	}
	slices.Sort(out)
	return out
}

func fieldDifferences(client *fleet.Record, row *admin.ClientConnection) []string {
	var out []string
	field := func(name, got, want string) {
		if got != want {
			out = append(out, fmt.Sprintf("%s = %q, want %q", name, got, want))
		}
	}
	field("principal", row.Principal, client.Principal)
	field("protocol", row.SecurityProtocol, string(client.Protocol))
	field("software name", row.SoftwareName, client.Software)
	field("software version", row.SoftwareVersion, client.SoftwareVersion)
	if row.ConnectedSince == 0 && !stage.Checks("connect times that eBPF did not see", stage.History) {
		return out
	}
	// The broker admitted the client between its SYN and the time it was ready. Both use this machine's clock.
	since := time.UnixMilli(row.ConnectedSince)
	earliest, latest := client.Started.Add(-time.Second), client.Started.Add(client.Ready+time.Second)
	if since.Before(earliest) || since.After(latest) {
		out = append(out, fmt.Sprintf("since = %v, want between %v and %v", since, earliest, latest))
	}
	return out
}

// clientAddress parses the client's address and port in a row.
func clientAddress(row *admin.ClientConnection) (netip.AddrPort, error) {
	addr, err := netip.ParseAddr(row.ClientAddress)
	if err != nil || row.ClientPort <= 0 || row.ClientPort > 65535 {
		return netip.AddrPort{}, fmt.Errorf("%s: %q, port %d is not an address",
			row.ConnectionID, row.ClientAddress, row.ClientPort)
	}
	return netip.AddrPortFrom(addr, uint16(row.ClientPort)), nil
}

// listedAddresses returns the valid client addresses and ports in rows, sorted.
func listedAddresses(rows []admin.ClientConnection) []netip.AddrPort {
	all := make([]netip.AddrPort, 0, len(rows))
	for i := range rows {
		if from, err := clientAddress(&rows[i]); err == nil {
			all = append(all, from)
		}
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return all
}

// filterRecords returns the records for which match is true.
func filterRecords(clients []fleet.Record, match func(*fleet.Record) bool) []fleet.Record {
	var out []fleet.Record
	for i := range clients {
		if match(&clients[i]) {
			out = append(out, clients[i])
		}
	}
	return out
}

func connectionIDs(rows []admin.ClientConnection) []string {
	all := make([]string, len(rows))
	for i := range rows {
		all[i] = rows[i].ConnectionID
	}
	return all
}
