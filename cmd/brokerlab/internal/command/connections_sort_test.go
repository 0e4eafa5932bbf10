package command

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/inspect"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// firstColumn returns the first field of each line of a table, without the heading.
func firstColumn(out string) []string {
	var column []string
	for line := range strings.Lines(out) {
		column = append(column, strings.Fields(line)[0])
	}
	return column[1:]
}

func TestListIsSortedBeforeItIsLimitedAndNotesTheLimit(t *testing.T) {
	t.Parallel()
	l := &fakeConnections{rows: []protocol.ListClientConnectionsResponseConnection{
		connectionRow("a", "User:bob", "10.0.0.10", 3, "x/1", 30), connectionRow("b", "User:alice", "10.0.0.9", 2, "x/1", 20),
		connectionRow("c", "User:alice", "0:0:0:0:0:0:0:1", 10, "", 10),
	}}
	c := admintest.Start(t, l.broker(1))
	for sort, want := range map[string]string{
		"": "abc", "principal": "bca", "principal:desc": "abc", "client-address": "bac", "client-address:desc": "cab",
		"port": "bac", "PORT:DESC": "cab", "principal,port:desc": "cba", "connected-since": "cba", "software": "abc", "software:desc": "abc",
	} {
		got := run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0), "--sort", sort)
		if sort == "" {
			got = run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0))
		}
		if order := strings.Join(firstColumn(got.out), ""); got.code != 0 || order != want || got.errout != "" {
			t.Errorf("--sort %s = %s, want %s (%+v)", sort, order, want, got)
		}
	}
	got := run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0), "--sort", "port:desc", "--limit", "2")
	if !slices.Equal(firstColumn(got.out), []string{"c", "a"}) || !strings.Contains(got.errout, "2 of 3 connections") {
		t.Errorf("--limit 2 = %+v", got)
	}
	got = run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0), "--limit", "1", "--format", "json")
	var doc struct {
		Connections []inspect.JSONConnection
		Total       *int
	}
	if err := json.Unmarshal([]byte(got.out), &doc); err != nil || len(doc.Connections) != 1 || doc.Total == nil || *doc.Total != 3 {
		t.Errorf("--limit 1 as JSON = %v, %+v", err, got)
	}
}

func TestWideAndClosedListsHaveTheirOwnSortKeys(t *testing.T) {
	t.Parallel()
	l := &fakeConnections{
		wide: []protocol.DescribeConnectionsResponseConnection{{ConnectionID: "a", BytesIn: 1}, {ConnectionID: "b", BytesIn: 7}},
		closed: []protocol.DescribeClosedConnectionsResponseConnection{
			{Sequence: 1, ConnectionID: "a", Reason: "idle", ConnectedSince: 1, ClosedAt: responseTime - 9000},
			{Sequence: 2, ConnectionID: "b", Reason: "killed", ConnectedSince: responseTime - 9000, ClosedAt: responseTime - 8000},
		},
	}
	c := admintest.Start(t, l.broker(1))
	for _, test := range []struct{ args, first string }{
		{"--wide --sort in:desc", "node 1    b"},
		{"--wide --sort in", "node 1    a"},
		{"--closed --wide", "node 1    b"},
		{"--closed --wide --sort lasted:desc", "node 1    a"},
		{"--closed --wide --sort reason", "node 1    a"},
	} {
		got := run(t, append([]string{"brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0)}, strings.Fields(test.args)...)...)
		if got.code != 0 || !strings.HasPrefix(got.out, test.first) {
			t.Errorf("%s = %+v, want %q first", test.args, got, test.first)
		}
	}
}

func TestInvalidSortAndGroupKeysAreRefusedBeforeAnyRequest(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"list --sort rtt":                              `unknown column "rtt"`,
		"list --sort port:up":                          `invalid direction "up"`,
		"list --limit -1":                              "--limit",
		"list --group-by colour":                       `invalid key "colour"`,
		"list --group-by subnet --subnet-prefix 33":    `invalid prefix length "33"`,
		"list --group-by subnet --subnet-prefix a,64":  `invalid prefix length "a"`,
		"list --group-by subnet --subnet-prefix 1,2,3": "too many values",
		"list --group-by subnet --sort port":           "connections, opened, closed",
		"list --group-by cause":                        "needs connections list --closed",
		"clients --group-by listener":                  "works only with connections list",
		"list --reason idle":                           "--reason needs --closed",
		"watch --interval 0s":                          "--interval",
		"watch --count -1":                             "--count",
		"watch --principal alice":                      "User:alice",
	} {
		got := run(t, append([]string{"brokerlab", "connections"}, append(strings.Fields(args), "--bootstrap-server", "127.0.0.1:1")...)...)
		if got.code == 0 || !strings.Contains(got.errout, want) || got.out != "" {
			t.Errorf("connections %s = %+v, want %q", args, got, want)
		}
	}
}

func TestTablesAreTruncatedToAHundredColumns(t *testing.T) {
	t.Parallel()
	evil := "User:\x1b[2J" + strings.Repeat("ü", 300)
	l := &fakeConnections{
		rows: []protocol.ListClientConnectionsResponseConnection{connectionRow("a", evil, "2001:db8:1111:2222:3333:4444:5555:6666", 1, "x", 1)},
		closed: []protocol.DescribeClosedConnectionsResponseConnection{{
			ConnectionID: "a", Principal: evil, ClientAddress: "2001:db8:1111:2222:3333:4444:5555:6666", ClientPort: 54321, ListenerName: strings.Repeat("L", 40),
			Reason: "evicted_max_ssl_connections", ConnectedSince: 1, ClosedAt: responseTime - 1, BytesIn: 1 << 40, BytesOut: 1 << 40, SoftwareName: "s\r",
		}},
	}
	c := admintest.Start(t, l.broker(1))
	for args, lines := range map[string]int{"--group-by principal": 2, "--group-by subnet": 2, "--closed": 3} {
		got := run(t, append([]string{"brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0)}, strings.Fields(args)...)...)
		if got.code != 0 || strings.Count(got.out, "\n") != lines || strings.ContainsAny(got.out, "\x1b\r") {
			t.Errorf("%s = %+v", args, got)
		}
		for line := range strings.Lines(got.out) {
			if n := utf8.RuneCountInString(strings.TrimSpace(line)); n > textfmt.TableWidth && args != "--group-by principal" { // a pipe gets whole names
				t.Errorf("%s has a line of %d columns: %s", args, n, line)
			}
		}
	}
	got := run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0), "--closed", "--wide")
	if got.code != 0 || strings.ContainsAny(got.out, "\x1b\r") || !strings.Contains(got.out, `User:\x1b[2J`) {
		t.Errorf("--closed --wide = %+v", got)
	}
}

func TestGroupsCountOpenConnectionsAndEventsOfTheLastMinute(t *testing.T) {
	t.Parallel()
	const second = 1000
	l := &fakeConnections{
		rows: []protocol.ListClientConnectionsResponseConnection{
			connectionRow("a", "User:bob", "10.0.0.1", 1, "x/1", responseTime-90*second), connectionRow("b", "User:bob", "10.0.0.200", 1, "x/1", responseTime-10*second),
			connectionRow("c", "User:alice", "2001:db8:0:1:0:0:0:1", 1, "", responseTime-90*second),
		},
		closed: []protocol.DescribeClosedConnectionsResponseConnection{
			{ConnectionID: "old", Principal: "User:bob", ClientAddress: "10.0.0.3", ConnectedSince: responseTime - 99*second, ClosedAt: responseTime - 61*second},
			{ConnectionID: "d", Principal: "User:bob", ClientAddress: "10.0.0.3", ConnectedSince: responseTime - 90*second, ClosedAt: responseTime - 30*second},
			{ConnectionID: "e", Principal: "User:bob", ClientAddress: "10.0.0.3", ConnectedSince: responseTime - 20*second, ClosedAt: responseTime - 18*second},
			{ConnectionID: "f", Principal: "User:bob", ClientAddress: "10.0.0.3", ConnectedSince: responseTime - 20*second, ClosedAt: responseTime - 17*second},
			{ConnectionID: "", Principal: "", ClientAddress: "10.0.0.9", ConnectedSince: responseTime, ClosedAt: responseTime, Reason: "per_ip_limit"},
		},
	}
	c := admintest.Start(t, l.broker(1))
	list := func(args ...string) commandResult {
		return run(t, append([]string{"brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0)}, args...)...)
	}
	for by, want := range map[string]string{
		"subnet": `SUBNET              CONNECTIONS  OPENED/MIN  CLOSED/MIN  MEDIAN-LIFETIME  REFUSED/MIN
10.0.0.0/24         2            3           3           3s               1
2001:db8:0:1::/64   1            0           0           -                0
`,
		"principal": `PRINCIPAL   CONNECTIONS  OPENED/MIN  CLOSED/MIN  MEDIAN-LIFETIME  REFUSED/MIN
User:bob    2            3           3           3s               -
User:alice  1            0           0           -                -
-           0            0           0           -                1
`,
	} {
		if got := list("--group-by", by); got.code != 0 || strings.Join(strings.Fields(got.out), " ") != strings.Join(strings.Fields(want), " ") {
			t.Errorf("--group-by %s = %+v, want\n%s", by, got, want)
		}
	}
	if got := list("--group-by", "subnet", "--subnet-prefix", "25,48", "--sort", "group:desc", "--limit", "1"); got.code != 0 ||
		!slices.Equal(firstColumn(got.out), []string{"2001:db8::/48"}) || !strings.Contains(got.errout, "1 of 3 groups") {
		t.Errorf("--subnet-prefix 25,48 = %+v", got)
	}
	var doc inspect.JSONGroups
	got := list("--group-by", "software", "--format", "json")
	if err := json.Unmarshal([]byte(got.out), &doc); err != nil || doc.Exactness != "exact" || len(doc.Groups) != 2 ||
		*doc.Groups[0].Connections != 2 || doc.Groups[1].Group != nil || *doc.Groups[1].ClosedLastMinute != 3 {
		t.Errorf("--group-by software as JSON = %v, %+v", err, got)
	}
}

// --group-by works even if a broker supports only the ListClientConnections request of KIP-1329. The values that this
// request cannot provide are shown as dashes.
func TestGroupsWorkWithoutBrokerlabsOwnRequests(t *testing.T) {
	t.Parallel()
	l := &fakeConnections{rows: []protocol.ListClientConnectionsResponseConnection{connectionRow("a", "User:bob", "10.0.0.1", 1, "x/1", 1)}}
	b := l.broker(1)
	b.Keys = b.Keys[:1]
	c := admintest.Start(t, b)
	got := run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0), "--group-by", "listener")
	if got.code != 0 || got.errout != "" || !strings.Contains(strings.Join(strings.Fields(got.out), " "), "SASL_SSL 1 - - -") {
		t.Errorf("--group-by listener = %+v", got)
	}
	got = run(t, "brokerlab", "connections", "watch", "--bootstrap-server", c.Addr(0), "--interval", "1ms", "--count", "2")
	if lines := strings.Split(strings.TrimSpace(got.out), "\n"); got.code != 0 || len(lines) != 2 ||
		!strings.Contains(lines[1], `connections=1 opened=≥0 closed=≥0`) || !strings.Contains(lines[0], "opened=- ") {
		t.Errorf("watch = %+v", got)
	}
}
