package command

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// joinedLines returns the lines of a command's output with single spaces, joined by "|".
func joinedLines(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "|")
}

func TestConnectionsAreSelectedGroupedAndSortedByDisplayedValues(t *testing.T) {
	t.Parallel()
	long := "User:CN=" + strings.Repeat("payments-", 12) + "eu"
	described := func(id, principal, address, version, serial string, until int64) protocol.DescribeConnectionsResponseConnection {
		c := protocol.DescribeConnectionsResponseConnection{ConnectionID: id, Principal: principal, ClientAddress: address, SoftwareName: "app", SoftwareVersion: version}
		if serial != "" {
			c.TLS = &protocol.DescribeConnectionsResponseTLS{PeerSubject: "CN=x", PeerSerial: serial, PeerNotAfter: until}
		}
		return c
	}
	l := &fakeConnections{wide: []protocol.DescribeConnectionsResponseConnection{
		described("none", "User:a", "10.0.0.1", "1.0", "", 0), described("late", "User:a", "10.0.0.2", "1.0", "2748", 2000),
		described("soon", long, "10.0.0.2", "1.0.1", "340282366920938463463374607431768211455", 1000), described("too", "User:a", "10.0.0.2", "1.0", "", 0),
	}, closed: []protocol.DescribeClosedConnectionsResponseConnection{
		{ConnectionID: "x", SoftwareName: "app", SoftwareVersion: "1.0", Reason: "client_closed"},
		{ConnectionID: "y", SoftwareName: "app", SoftwareVersion: "2.0", Reason: "client_reset"},
	}}
	server := admintest.Start(t, l.broker(1)).Addr(0)
	for args, want := range map[string]string{
		"--wide --sort certificate-until --limit 1":                 "node 1 soon",
		"--wide --sort certificate-until:desc --limit 1":            "node 1 late",
		"--wide --sort certificate-until,client-address:desc":       "serial 0ABC until 1970-01-01T00:00:02Z|kernel - (accounting: full)|node 1 too",
		"--wide --software app/1.0.1":                               "serial FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF until",
		"--wide --format json":                                      `"peerSerial": "2748",|"peerNotAfter": "1970-01-01T00:00:02.000Z",|"peerSerialHex": "0ABC"`,
		"--software app/1.0 --group-by software":                    "REFUSED/MIN|app/1.0 3 ",
		"--software app/2.0 --closed --group-by reason":             "TOP-REASON|client_reset 1 ",
		"--software app --group-by principal":                       "|" + long + " 1 ",
		"--software app --group-by principal,address":               "REFUSED/MIN|User:a 10.0.0.2 2 ",
		"--software app --group-by address,client-id --format json": `"group": "10.0.0.2, ",|"keys": {|"address": "10.0.0.2",|"client-id": null|},|"connections": 3`,
		"--group-by address,address":                                "the key address is repeated",
		"--group-by address,":                                       `invalid key ""`,
	} {
		got := run(t, strings.Fields("brokerlab connections list --bootstrap-server "+server+" "+args)...)
		if !strings.Contains(joinedLines(got.out+got.errout), want) {
			t.Errorf("list %s =\n%s%swant %q", args, got.out, got.errout, want)
		}
	}
}
