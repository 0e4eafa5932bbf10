package listing

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// endpoint identifies a connection by the client's address and port and by the listener. The listener is needed because
// one client port can be connected to several listeners at the same time.
type endpoint struct {
	client   netip.AddrPort
	listener string
}

func (e endpoint) String() string { return fmt.Sprintf("%v at %s", e.client, e.listener) }

// differences compares the broker's list with the records of the connected clients. It returns one line for each client
// that is not listed, each row with an invalid address or without a client, each duplicate row, and each field that
// differs. The lines are sorted.
func differences(clients []fleet.Record, rows []admin.ClientConnection) []string {
	var problems []string
	unlisted := map[endpoint]*fleet.Record{}
	for i := range clients {
		unlisted[endpoint{clients[i].Local, clients[i].Listener}] = &clients[i]
	}
	listed := map[endpoint]bool{}
	for i := range rows {
		row := &rows[i]
		address, err := clientAddress(row)
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		key := endpoint{address, row.ListenerName}
		if listed[key] {
			problems = append(problems, fmt.Sprintf("%v is listed twice", key))
		}
		listed[key] = true
		client, ok := unlisted[key]
		if !ok {
			problems = append(problems, fmt.Sprintf("%v is listed as %s but is not a client of this spec",
				key, row.ConnectionID))
			continue
		}
		delete(unlisted, key)
		for _, d := range fieldDifferences(client, row) {
			problems = append(problems, fmt.Sprintf("%v (%s): %s", key, client.Group, d))
		}
	}
	for key, client := range unlisted {
		problems = append(problems, fmt.Sprintf("%v (%s) is up but not listed", key, client.Group))
	}
	slices.Sort(problems)
	return problems
}

// fieldDifferences returns one line for each field in which a listed row disagrees with its client's record. A row may
// lack its connect time on a target that keeps no connection history.
func fieldDifferences(client *fleet.Record, row *admin.ClientConnection) []string {
	var problems []string
	compare := func(name, got, want string) {
		if got != want {
			problems = append(problems, fmt.Sprintf("%s = %q, want %q", name, got, want))
		}
	}
	compare("principal", row.Principal, client.Principal)
	compare("protocol", row.SecurityProtocol, string(client.Protocol))
	compare("software name", row.SoftwareName, client.Software)
	compare("software version", row.SoftwareVersion, client.SoftwareVersion)
	if row.ConnectedSince == 0 && !needsConnectTimes() {
		return problems
	}
	// The listed connect time must lie between the client's SYN and the end of its setup, with a second of tolerance on
	// each side. The broker and the client use the same clock.
	connectedSince := time.UnixMilli(row.ConnectedSince)
	earliest := client.Started.Add(-time.Second)
	latest := client.Started.Add(client.Ready + time.Second)
	if connectedSince.Before(earliest) || connectedSince.After(latest) {
		problems = append(problems, fmt.Sprintf("since = %v, want between %v and %v", connectedSince, earliest, latest))
	}
	return problems
}

// countDifferences compares the kernel's count of established connections with the records of the connected clients. It
// returns one line for each client address at which they differ. The lines are sorted.
func countDifferences(clients []fleet.Record, kernel map[netip.Addr]int64) []string {
	var problems []string
	connected := stage.CountByClient(clients)
	for address, n := range connected {
		if kernel[address] != n {
			problems = append(problems,
				fmt.Sprintf("%v has %d connections, but the kernel counts %d", address, n, kernel[address]))
		}
	}
	for address, n := range kernel {
		if connected[address] == 0 {
			problems = append(problems, fmt.Sprintf("%v has no connection, but the kernel counts %d", address, n))
		}
	}
	slices.Sort(problems)
	return problems
}

// needsConnectTimes reports whether every row must have a connect time. KIP-1329 allows 0 in a first implementation.
func needsConnectTimes() bool {
	return suitekit.ChecksBeyond(kip.Listing, "connect times of 0") &&
		stage.Checks("connect times that eBPF did not see", stage.History)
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
	addresses := make([]netip.AddrPort, 0, len(rows))
	for i := range rows {
		if address, err := clientAddress(&rows[i]); err == nil {
			addresses = append(addresses, address)
		}
	}
	slices.SortFunc(addresses, netip.AddrPort.Compare)
	return addresses
}

// filterRecords returns the records for which match is true.
func filterRecords(clients []fleet.Record, match func(*fleet.Record) bool) []fleet.Record {
	var matching []fleet.Record
	for i := range clients {
		if match(&clients[i]) {
			matching = append(matching, clients[i])
		}
	}
	return matching
}

// listedIDs returns the IDs of the connections that the broker lists. An ID includes the client's address and port.
func listedIDs(ctx context.Context, s *stage.Stage) []string {
	GinkgoHelper()
	return connectionIDs(s.Connections(ctx))
}

func connectionIDs(rows []admin.ClientConnection) []string {
	ids := make([]string, len(rows))
	for i := range rows {
		ids[i] = rows[i].ConnectionID
	}
	return ids
}
