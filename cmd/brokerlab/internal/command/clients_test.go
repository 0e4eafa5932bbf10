package command

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/inspect"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const pushTime = 1_790_000_000_000

// pushedConfiguration builds a configuration from space-separated key=value pairs. A key that ends with * has its
// default value.
func pushedConfiguration(pairs string) protocol.DescribeClientConfigsResponseConfiguration {
	config := protocol.DescribeClientConfigsResponseConfiguration{Bytes: int32(len(pairs)), FirstPushed: pushTime, LastPushed: pushTime, Pushes: 1, Open: true}
	for word := range strings.FieldsSeq(pairs) {
		key, value, _ := strings.Cut(word, "=")
		entry := protocol.DescribeClientConfigsResponseEntry{Key: key, Value: value, Type: protocol.ConfigTypeString}
		entry.Key, entry.Default = strings.TrimSuffix(key, "*"), strings.HasSuffix(key, "*")
		config.Entries = append(config.Entries, entry)
	}
	return config
}

func pushingClient(id int64, clientID string, configurations ...protocol.DescribeClientConfigsResponseConfiguration) protocol.DescribeClientConfigsResponseClient {
	return protocol.DescribeClientConfigsResponseClient{
		ID: id, Principal: "User:orders", ClientAddress: "10.1.0.4", ClientID: clientID, ListenerName: "SSL", SecurityProtocol: "SSL",
		SoftwareName: "franz-go", SoftwareVersion: "1.22", Connections: 2, Configurations: configurations,
	}
}

// startConfigStore starts a fake broker that stores the pushed configurations of three clients. The last client is
// ambiguous: it has two configurations. The broker responds with one client per page, and appends each request to
// requests.
func startConfigStore(t *testing.T, requests *[]*protocol.DescribeClientConfigsRequest) *admintest.Cluster {
	t.Helper()
	clients := []protocol.DescribeClientConfigsResponseClient{
		pushingClient(3, "orders-1", pushedConfiguration("acks=all linger.ms=5 client.id=orders-1 retries*=2147483647")),
		pushingClient(5, "orders-2", pushedConfiguration("acks=all linger.ms=0 client.id=orders-2")),
		pushingClient(8, "", pushedConfiguration("acks=1 linger.ms=5 client.id="), pushedConfiguration("acks=all linger.ms=5 client.id=")),
	}
	return admintest.Start(t, brokerWithAPI(1, protocol.DefaultDescribeClientConfigsKey, func(req kmsg.Request) kmsg.Response {
		r := req.(*protocol.DescribeClientConfigsRequest)
		*requests = append(*requests, r)
		resp := protocol.NewPtrDescribeClientConfigsResponse()
		resp.NodeID, resp.Time = 1, pushTime+90_000
		next := slices.IndexFunc(clients, func(c protocol.DescribeClientConfigsResponseClient) bool { return c.ID > r.AfterID })
		if next >= 0 {
			resp.Clients = clients[next : next+1]
		}
		if next+1 < len(clients) {
			resp.NextID = clients[next].ID
		}
		return resp
	}))
}

func TestClientsAreListedPageByPage(t *testing.T) {
	t.Parallel()
	var asked []*protocol.DescribeClientConfigsRequest
	c := startConfigStore(t, &asked)
	got := run(t, "brokerlab", "clients", "list", "--bootstrap-server", c.Addr(0), "--principal", "User:orders", "--client-address", "10.1.0.0/16")
	want := `NODE  PRINCIPAL    CLIENT-ID  ADDRESS   LISTENER  SOFTWARE       CONNS  VARIANTS  BYTES  PUSHED
1     User:orders  orders-1   10.1.0.4  SSL       franz-go/1.22  2      1         59 B   1m30s ago
1     User:orders  orders-2   10.1.0.4  SSL       franz-go/1.22  2      1         39 B   1m30s ago
1     User:orders  -          10.1.0.4  SSL       franz-go/1.22  2      2         29 B   1m30s ago
`
	if got.code != 0 || got.out != want {
		t.Errorf("clients list = %d\n%s%s, want\n%s", got.code, got.out, got.errout, want)
	}
	if len(asked) != 3 || *asked[0].PrincipalFilter != "User:orders" || *asked[0].AddressFilter != "10.1.0.0/16" || asked[0].WithEntries || asked[2].AfterID != 5 {
		t.Errorf("the broker was asked %d times, first for %+v, last for %+v", len(asked), asked[0], asked[len(asked)-1])
	}
}

func TestClientsShowPrintsTheKeysThatWereSet(t *testing.T) {
	t.Parallel()
	var asked []*protocol.DescribeClientConfigsRequest
	c := startConfigStore(t, &asked)
	got := run(t, "brokerlab", "clients", "show", "--bootstrap-server", c.Addr(0))
	for _, want := range []string{
		"    acks       all       string  set\n", "1 key with the default value (--all shows them)\n", "AMBIGUOUS: 2 configurations came from clients with the same identity\n",
	} {
		if !strings.Contains(got.out, want) {
			t.Errorf("clients show =\n%s, want it to contain %q", got.out, want)
		}
	}
	if got.code != 0 || strings.Contains(got.out, "retries") {
		t.Errorf("clients show = %d\n%s, want no key that has its default", got.code, got.out)
	}
	if all := run(t, "brokerlab", "clients", "show", "--all", "--bootstrap-server", c.Addr(0)); !strings.Contains(all.out, "retries") {
		t.Errorf("clients show --all =\n%s, want retries", all.out)
	}
	var doc inspect.JSONClients
	if js := run(t, "brokerlab", "clients", "show", "--format", "json", "--bootstrap-server", c.Addr(0)); json.Unmarshal([]byte(js.out), &doc) != nil {
		t.Fatalf("clients show --format json = %s", js.out)
	}
	if len(doc.Clients) != 3 || !doc.Clients[2].Ambiguous || len(doc.Clients[0].Configurations[0].Entries) != 4 || *doc.Clients[0].Connections != 2 {
		t.Errorf("clients show --format json = %+v", doc)
	}
}

func TestClientsDiffReportsDifferingKeys(t *testing.T) {
	t.Parallel()
	var asked []*protocol.DescribeClientConfigsRequest
	c := startConfigStore(t, &asked)
	got := run(t, "brokerlab", "clients", "diff", "--bootstrap-server", c.Addr(0))
	want := `User:orders  franz-go: 4 instances, 3 keys differ
  KEY        VALUE         INSTANCES  WHO
  acks       all           3          orders-1 10.1.0.4, orders-2 10.1.0.4 and 1 more
             1             1          - 10.1.0.4
  linger.ms  5             3          orders-1 10.1.0.4, - 10.1.0.4 and 1 more
             0             1          orders-2 10.1.0.4
  retries    (not pushed)  3          orders-2 10.1.0.4, - 10.1.0.4 and 1 more
             2147483647    1          orders-1 10.1.0.4
`
	if got.code != 1 || got.out != want {
		t.Errorf("clients diff = %d\n%s%s, want 1 and\n%s", got.code, got.out, got.errout, want)
	}
	if same := run(t, "brokerlab", "clients", "diff", "--by", "client-id", "--client-id", "orders-1", "--bootstrap-server", c.Addr(0)); strings.Contains(same.out, "orders-1:") {
		t.Errorf("clients diff --by client-id =\n%s, want nothing of orders-1: it has one configuration", same.out)
	}
	if bad := run(t, "brokerlab", "clients", "diff", "--by", "moon", "--bootstrap-server", c.Addr(0)); bad.code == 0 || !strings.Contains(bad.errout, "principal, client-id, group or software") {
		t.Errorf("clients diff --by moon = %d, %s", bad.code, bad.errout)
	}
}

func TestLintDoesNotPassIfTheBrokerDroppedAConfigurationThatMayBeInUse(t *testing.T) {
	testenv.SkipUnderRace(t, "it only compares exit statuses")
	t.Parallel()
	for _, c := range []struct {
		dropped, connections int32
		want                 int
	}{{0, 4, 0}, {3, 1, 0}, {3, 4, 2}, {3, -1, 2}} {
		client := pushingClient(1, "orders", pushedConfiguration("acks=all client.id=orders"))
		client.More, client.Connections = c.dropped, c.connections
		cluster := admintest.Start(t, brokerWithAPI(1, protocol.DefaultDescribeClientConfigsKey, func(kmsg.Request) kmsg.Response {
			resp := protocol.NewPtrDescribeClientConfigsResponse()
			resp.Clients = append(resp.Clients, client)
			return resp
		}))
		if got := run(t, "brokerlab", "clients", "lint", "--bootstrap-server", cluster.Addr(0)); got.code != c.want {
			t.Errorf("%+v: clients lint = %+v", c, got)
		}
	}
}

func TestClientsAreLinted(t *testing.T) {
	t.Parallel()
	var asked []*protocol.DescribeClientConfigsRequest
	c := startConfigStore(t, &asked)
	got := run(t, "brokerlab", "clients", "lint", "--bootstrap-server", c.Addr(0))
	if got.code != 1 || !strings.Contains(got.out, "  acks=1\n") || !strings.Contains(got.out, "(Kafka's default: all)") || !strings.HasSuffix(got.out, "Findings: 3 in 3 clients.\n") {
		t.Errorf("clients lint = %d\n%s", got.code, got.out)
	}
}

func TestHostileConfigurationsAreShownSafely(t *testing.T) {
	t.Parallel()
	hostile := pushingClient(-1, strings.Repeat("\x1b[2Jé", 300), protocol.DescribeClientConfigsResponseConfiguration{
		Bytes: -1, LastPushed: 1 << 62, Pushes: -5, Entries: []protocol.DescribeClientConfigsResponseEntry{
			{Key: "\x1b]0;x\a", Value: strings.Repeat("\u202e", 500), Type: -128}, {Key: "acks", Value: "1\n", Type: 99},
		},
	})
	hostile.Connections, hostile.More = -7, -1
	// A second instance with another value gives diff something to show.
	other := pushingClient(2, strings.Repeat("\x1b[2Jé", 300), protocol.DescribeClientConfigsResponseConfiguration{
		Entries: []protocol.DescribeClientConfigsResponseEntry{{Key: "\x1b]0;x\a", Value: "\x1b[2J"}, {Key: "acks", Value: "all"}},
	})
	clients := []protocol.DescribeClientConfigsResponseClient{hostile, other, {}}
	c := admintest.Start(t, brokerWithAPI(1, protocol.DefaultDescribeClientConfigsKey, func(kmsg.Request) kmsg.Response {
		return &protocol.DescribeClientConfigsResponse{NodeID: 1, NextID: -3, Clients: clients}
	}))
	for _, words := range [][]string{{"list"}, {"show"}, {"show", "--all"}, {"diff"}, {"lint"}, {"list", "--format", "json"}, {"show", "--format", "json"}, {"diff", "--format", "json"}} {
		got := run(t, append([]string{"brokerlab", "clients", "--bootstrap-server", c.Addr(0)}, words...)...)
		if strings.ContainsAny(got.out, "\x1b\a\u202e") || got.code > 1 {
			t.Errorf("clients %v = %d\n%q", words, got.code, got.out)
		}
		for line := range strings.Lines(got.out) {
			if len(words) == 1 && utf8.RuneCountInString(line) > 101 {
				t.Errorf("clients %v has a line of %d columns: %s", words, utf8.RuneCountInString(line), line)
			}
		}
	}
}

func TestAWideListLinksConnectionsToConfigurations(t *testing.T) {
	t.Parallel()
	clientID := "orders-1"
	open := func(id string) protocol.DescribeConnectionsResponseConnection {
		return protocol.DescribeConnectionsResponseConnection{
			ConnectionID: id, Principal: "User:orders", ClientAddress: "10.1.0.4", ClientID: &clientID, ListenerName: "SSL",
			SoftwareName: "franz-go", SoftwareVersion: "1.22",
		}
	}
	first, second := pushedConfiguration("acks=all"), pushedConfiguration("acks=1")
	first.ConnectionID = "a"
	for _, c := range []struct {
		stored []protocol.DescribeClientConfigsResponseConfiguration
		want   []string // the expected "config" lines of the connections a and b
	}{
		{nil, []string{"", ""}},
		{
			[]protocol.DescribeClientConfigsResponseConfiguration{first},
			[]string{"8 B pushed 1m30s ago over this connection", "8 B pushed 1m30s ago over another connection of this client"},
		},
		{
			[]protocol.DescribeClientConfigsResponseConfiguration{first, second},
			[]string{"8 B pushed 1m30s ago over this connection", "AMBIGUOUS: one of 2 configurations, see brokerlab clients show"},
		},
	} {
		broker := brokerWithAPI(1, protocol.DefaultDescribeConnectionsKey, func(req kmsg.Request) kmsg.Response {
			if _, configs := req.(*protocol.DescribeClientConfigsRequest); !configs {
				resp := protocol.NewPtrDescribeConnectionsResponse()
				resp.NodeID, resp.Connections = 1, []protocol.DescribeConnectionsResponseConnection{open("a"), open("b")}
				return resp
			}
			resp := protocol.NewPtrDescribeClientConfigsResponse()
			resp.NodeID, resp.Time = 1, pushTime+90_000
			if c.stored != nil {
				resp.Clients = []protocol.DescribeClientConfigsResponseClient{pushingClient(3, clientID, c.stored...)}
			}
			return resp
		})
		broker.Keys = append(broker.Keys, protocol.DefaultDescribeClientConfigsKey)
		got := run(t, "brokerlab", "connections", "list", "--wide", "--bootstrap-server", admintest.Start(t, broker).Addr(0))
		var links []string
		for line := range strings.Lines(got.out) {
			if text, ok := strings.CutPrefix(line, "  config  "); ok {
				links = append(links, strings.TrimSpace(text))
			}
		}
		if want := strings.Join(c.want, "\n"); strings.Join(links, "\n") != strings.TrimSpace(want) {
			t.Errorf("connections list --wide with %d configurations =\n%s%s, want the links\n%s", len(c.stored), got.out, got.errout, want)
		}
	}
}

func TestClientsDiffSeparatesJavaClientKindsAndNoClientIsNoAnswer(t *testing.T) {
	var clients []protocol.DescribeClientConfigsResponseClient
	for i, pushed := range []string{"buffer.memory=1 acks=all", "buffer.memory=1 acks=1", "fetch.min.bytes=1", "application.id=a", "retries=1"} {
		c := pushingClient(int64(i+1), "orders", pushedConfiguration(pushed))
		c.SoftwareName = "apache-kafka-java"
		clients = append(clients, c)
	}
	server := func(has []protocol.DescribeClientConfigsResponseClient) string {
		return admintest.Start(t, brokerWithAPI(1, protocol.DefaultDescribeClientConfigsKey, func(kmsg.Request) kmsg.Response {
			resp := protocol.NewPtrDescribeClientConfigsResponse()
			resp.Clients = has
			return resp
		})).Addr(0)
	}
	got := run(t, "brokerlab", "clients", "diff", "--bootstrap-server", server(clients))
	if !strings.HasPrefix(got.out, "User:orders  apache-kafka-java producer: 2 instances, 1 key differs\n") || strings.Contains(got.out, "not pushed") {
		t.Errorf("clients diff =\n%s%s, want only the producers' acks", got.out, got.errout)
	}
	if got = run(t, "brokerlab", "clients", "diff", "--bootstrap-server", server(clients[1:3])); got.code != 2 {
		t.Errorf("clients diff of one producer and one consumer = %+v, want status 2", got)
	}
	for _, command := range []string{"diff", "lint", "show"} {
		for _, format := range []string{"table", "json"} {
			got = run(t, "brokerlab", "clients", command, "--format", format, "--bootstrap-server", server(nil))
			if got.code != 2 || format == "json" && !json.Valid([]byte(got.out)) {
				t.Errorf("clients %s --format %s without clients = %+v, want status 2", command, format, got)
			}
		}
	}
	if got = run(t, "brokerlab", "clients", "list", "--bootstrap-server", server(nil)); got.code != 0 {
		t.Errorf("clients list without clients = %+v, want status 0", got)
	}
}

func TestDiffDoesNotPassIfTheBrokerDroppedAConfigurationThatMayBeInUse(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		dropped, connections int32
		otherAcks            string
		want                 int
	}{{0, 4, "all", 0}, {3, 1, "all", 0}, {3, 4, "all", 2}, {3, 4, "1", 1}} {
		client := pushingClient(1, "orders", pushedConfiguration("acks=all"))
		client.More, client.Connections = c.dropped, c.connections
		other := pushingClient(2, "orders", pushedConfiguration("acks="+c.otherAcks))
		cluster := admintest.Start(t, brokerWithAPI(1, protocol.DefaultDescribeClientConfigsKey, func(kmsg.Request) kmsg.Response {
			resp := protocol.NewPtrDescribeClientConfigsResponse()
			resp.Clients = append(resp.Clients, client, other)
			return resp
		}))
		if got := run(t, "brokerlab", "clients", "diff", "--bootstrap-server", cluster.Addr(0)); got.code != c.want {
			t.Errorf("%+v: clients diff = %+v", c, got)
		}
	}
}
