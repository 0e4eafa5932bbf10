package command

import (
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

type (
	openRow   = protocol.DescribeConnectionsResponseConnection
	closedRow = protocol.DescribeClosedConnectionsResponseConnection
)

// runConnections runs a "connections" subcommand, and returns its standard output and standard error with runs of
// spaces collapsed. It checks that the command succeeds, prints no escape characters, and keeps its tables within the
// terminal width.
func runConnections(t *testing.T, server, args string) string {
	t.Helper()
	got := run(t, append(strings.Fields("brokerlab connections "+args), "--bootstrap-server", server)...)
	if got.code != 0 || strings.ContainsAny(got.out, "\x1b\r") {
		t.Errorf("%s = %+v", args, got)
	}
	var text strings.Builder
	for line := range strings.Lines(got.out + got.errout) {
		mayBeWide := strings.Contains(args, "json") || strings.Contains(args, "--group-by client-id") ||
			strings.HasPrefix(line, "brokerlab:")
		if textfmt.Width(line) > textfmt.TableWidth && !mayBeWide {
			t.Errorf("%s prints a line of %d columns: %s", args, textfmt.Width(line), line)
		}
		text.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
	}
	return text.String()
}

// wantPrinted checks that each command prints each of its texts.
func wantPrinted(t *testing.T, server string, want map[string][]string) {
	t.Helper()
	for args, parts := range want {
		got := runConnections(t, server, args)
		for _, part := range parts {
			if !strings.Contains(got, part) {
				t.Errorf("%s prints\n%swant %q in it", args, got, part)
			}
		}
	}
}

// sendFrom connects from a loopback address, sends text, and waits for the broker to close the connection.
func sendFrom(t *testing.T, source, server, text string) {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}).DialContext(t.Context(), "tcp", server)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, text); err != nil && text != "" {
		t.Error(err)
	}
	_, _ = io.Copy(io.Discard, conn) // a reset is a close too
	_ = conn.Close()
}

func TestAnAddressWithOnlyRefusalsHasARow(t *testing.T) {
	t.Parallel()
	server := admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0", "max.connections.per.ip.overrides=127.0.9.1:0"}).Addr("PLAINTEXT").String()
	for range 50 {
		sendFrom(t, "127.0.9.1", server, "")
	}
	testenv.Eventually(t, "50 refusals", func() bool {
		return strings.Contains(runConnections(t, server, "list --group-by subnet"), "\n127.0.9.0/24 0 0 0 - 50\n")
	})
	wantPrinted(t, server, map[string][]string{
		"list --group-by address --sort refused:desc":             {"REFUSED/MIN\n127.0.9.1 0 0 0 - 50\n"},
		"list --group-by client-id":                               {"\n- 0 ", " 50\n"},
		"list --group-by subnet --format json":                    {`"refusedLastMinute": 50`, `"exactness": "exact"`},
		"list --closed --group-by address":                        {"TOP-REASON\n127.0.9.1 0 50 - ", " per_ip_limit\n"},
		"list --closed --group-by reason":                         {"\nper_ip_limit 0 50 - "},
		"list --closed --group-by listener --reason per_ip_limit": {"\nPLAINTEXT 0 50 - "},
		"list --closed --group-by subnet --format json":           {`"refused": 50`, `"per_ip_limit": 50`, `"exactness": "exact"`},
	})
}

func TestEveryViewOfAFailedConnectionShowsItsCause(t *testing.T) {
	t.Parallel()
	b := admintest.Real(t, []string{
		"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
	})
	server, login := b.Addr("PLAINTEXT").String(), b.Addr("SASL_PLAINTEXT").String()
	plain := func(user string) string {
		token := "\x00" + user + "\x00wrong"
		handshake := new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, 1)
		return string(handshake) + string([]byte{0, 0, byte(len(token) >> 8), byte(len(token))}) + token
	}
	sendFrom(t, "127.0.8.1", login, plain("alice"))
	sendFrom(t, "127.0.8.2", login, plain("\x1b[2J "+strings.Repeat("日本", 500)))
	sendFrom(t, "127.0.8.3", login, "PROXY TCP4 10.1.0.1 10.2.0.1 5000 9092\r\n")
	testenv.Eventually(t, "three failures", func() bool { return strings.Count(runConnections(t, server, "list --closed"), "\ncause ") == 3 })
	lines := []string{
		"\ncause wrong_password: PLAIN: the password does not match\nclaims unverified user \"alice\"\n",
		`claims unverified user "\x1b[2J 日本`, "…\"\n", "\ncause proxy_header: Kafka does not support the PROXY protocol header (v1)",
	}
	fields := []string{`"cause": "wrong_password"`, `"unverifiedUser": "alice"`, `"unverifiedSubject": null`, `"cause": "proxy_header"`}
	wantPrinted(t, server, map[string][]string{
		"list --closed": lines, "list --closed --wide --listener SASL_PLAINTEXT": lines, "timeline --listener SASL_PLAINTEXT": lines,
		"list --closed --format json": fields, "timeline --listener SASL_PLAINTEXT --format json": fields,
		"list --closed --group-by cause": {"\nwrong_password 1 0 ", "\nunknown_user 1 0 ", "\nproxy_header 1 0 "},
	})
	for _, args := range []string{"list --closed --principal User:alice", "list --closed --group-by principal", "list --group-by principal"} {
		if got := runConnections(t, server, args); strings.Contains(got, "alice") {
			t.Errorf("%s shows a claimed name:\n%s", args, got)
		}
	}
}

// startWithHistory starts a fake broker that serves the connections, and returns its address. The broker reports that
// its history of closed connections is complete since completeSince, in Unix milliseconds.
func startWithHistory(t *testing.T, connections *fakeConnections, completeSince int64) string {
	t.Helper()
	b := connections.broker(1)
	handle := b.Handle
	b.Handle = func(req kmsg.Request) kmsg.Response {
		resp := handle(req)
		if closed, ok := resp.(*protocol.DescribeClosedConnectionsResponse); ok {
			closed.CompleteSince = completeSince
		}
		return resp
	}
	return admintest.Start(t, b).Addr(0)
}

// secondsAgo returns the time n seconds before [responseTime], in Unix milliseconds.
func secondsAgo(n int64) int64 { return responseTime - 1000*n }

func TestACountFromAnIncompleteHistoryIsALowerBound(t *testing.T) {
	t.Parallel()
	const long = "2001:db8:1111:2222:3333:4444:5555:6666"
	gone := []closedRow{{ClientAddress: long, Reason: "per_ip_limit", ClosedAt: secondsAgo(1)}}
	wantPrinted(t, startWithHistory(t, &fakeConnections{closed: gone}, secondsAgo(60)), map[string][]string{
		"list --group-by address":               {long + " 0 ≥0 ≥0 - ≥1\n", "the rates are complete since"},
		"list --group-by address --format json": {`"exactness": "lower bound"`},
	})
	wantPrinted(t, startWithHistory(t, &fakeConnections{closed: gone}, secondsAgo(61)), map[string][]string{
		"list --group-by address":                        {long + " 0 0 0 - 1\n"},
		"list --closed --group-by address":               {long + " ≥0 ≥1 - 1s per_ip_limit\n", "the counts are complete since"},
		"list --closed --group-by address --format json": {`"exactness": "lower bound"`},
	})
}

func TestAClosedConnectionHasACauseOnlyIfItFailed(t *testing.T) {
	t.Parallel()
	failure := &protocol.ConnectionFailure{Cause: "no_certificate", Detail: "the client sent none"}
	gone := []closedRow{
		{ConnectionID: "a", Reason: "tls_failed", Failure: failure, ClosedAt: responseTime},
		{ConnectionID: "b", Reason: "idle", ClosedAt: responseTime},
	}
	wantPrinted(t, startWithHistory(t, &fakeConnections{closed: gone}, 0), map[string][]string{
		"list --closed":                  {"\ncause no_certificate: the client sent none\n"},
		"list --closed --format json":    {`"cause": "no_certificate"`, `"failure": null`},
		"list --closed --group-by cause": {"\nno_certificate 1 ", "\n- 1 "},
	})
}

// leakingAndChurningClients returns the open and closed connections of four applications. "leaker" never closes its
// connections, "churner" keeps replacing its only connection, "shrinker" has closed one of two connections, and
// "producer-1" was replaced by a new client, "producer-2".
func leakingAndChurningClients() *fakeConnections {
	connections := new(fakeConnections)
	// opened and closed are in seconds ago. A negative value of closed means that the connection is still open.
	add := func(id, address string, opened, closed int64) {
		name := strconv.Itoa(len(connections.wide) + len(connections.closed))
		if closed < 0 {
			connections.wide = append(connections.wide, openRow{ConnectionID: name, ClientID: &id, ClientAddress: address, ConnectedSince: secondsAgo(opened)})
			return
		}
		connections.closed = append(connections.closed, closedRow{
			ConnectionID: name, ClientID: new(protocol.Truncate(id)), ClientAddress: address, ConnectedSince: secondsAgo(opened), ClosedAt: secondsAgo(closed),
		})
	}
	const open = -1
	churner := "churner" + strings.Repeat("-", 300)
	for i := range int64(12) {
		add("leaker", "10.0.0.1", 5+10*i, open)
		add(churner, "10.0.0.2", 15+10*i, 5+10*i)
	}
	add(churner, "10.0.0.2", 5, open)
	add("shrinker", "10.0.0.3", 100, open)
	add("shrinker", "10.0.0.3", 200, 30)
	add("producer-1", "10.0.0.4", 90, 20)
	add("producer-2", "10.0.0.4", 20, open)
	return connections
}

func TestALeakIsGrowthAndChurnIsNot(t *testing.T) {
	t.Parallel()
	server := startWithHistory(t, leakingAndChurningClients(), 0)
	wantPrinted(t, server, map[string][]string{
		"clients --sort growth:desc": {"GROWTH/MIN\nleaker - 10.0.0.1 12 ~3 9 1m55s ago +6\n", "10.0.0.2 1 ~3 0 2m5s ago 0\n", "10.0.0.3 1 ~3 0 3m20s ago -1\n"},
		"clients --group-by address": {"\n10.0.0.1 1 12 3 9 1m55s ago +6\n", "\n10.0.0.4 1 1 3 0 1m30s ago 0\n"},
		"clients --group-by subnet":  {"\n10.0.0.0/24 4 15 12 9 3m20s ago +5\n"},
		"list --group-by client-id":  {"\nleaker 12 6 0 - -\n", " 1 6 6 10s -\n"},

		"clients --group-by client-id --limit 1 --format json": {`"group": "leaker"`, `"growthLastMinute": 6`, `"total": 4`},
		"clients --limit 1 --format json":                      {`"firstSeen": "` + *textfmt.Timestamp(secondsAgo(115)), `"growthLastMinute": 6`, `"growthExactness": "exact"`},
	})
}

func TestGrowthIsABoundOrUnknownWithoutTheWholeHistory(t *testing.T) {
	t.Parallel()
	wantPrinted(t, startWithHistory(t, leakingAndChurningClients(), secondsAgo(90)), map[string][]string{"clients": {" ≥1m55s ago +6\n"}})
	wantPrinted(t, startWithHistory(t, leakingAndChurningClients(), secondsAgo(30)), map[string][]string{
		"clients":               {" ≥1m55s ago ≤+6\n", "are bounds"},
		"clients --format json": {`"growthExactness": "upper bound"`, `"firstSeenExactness": "upper bound"`},
	})
	b := leakingAndChurningClients().broker(1)
	b.Keys = b.Keys[:2]
	wantPrinted(t, admintest.Start(t, b).Addr(0), map[string][]string{
		"clients":               {" 12 ~3 9 - -\n"},
		"clients --format json": {`"growthExactness": "unavailable"`, `"growthLastMinute": null`, `"firstSeen": null`},
	})
}
