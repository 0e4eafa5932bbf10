package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// kafkaLab is a lab whose node kafka1 runs Apache Kafka, with the client subnet office.
type kafkaLab struct {
	*netlab.Lab

	tb     testing.TB
	node   *netlab.Node
	office *netlab.Subnet
	pid    string
}

// startKafkaLab starts a lab. config and java are added to the node's configs and KAFKA_OPTS, and nodes to the lab's nodes.
func startKafkaLab(tb testing.TB, config, java, nodes string) *kafkaLab {
	tb.Helper()
	testenv.NeedRoot(tb)
	testkafka.Need(tb, kafkahome.Default)
	file, name := writeLabFile(tb, fmt.Sprintf(`
nodes:
  kafka1:
    kind: kafka
    config: {socket.listen.backlog.size: 4096, %s}
    env: {KAFKA_HEAP_OPTS: -Xmx512m, KAFKA_OPTS: "%s"}
  %s
subnets:
  office: {cidr: [10.1.0.0/16, "fd00:1::/64"]}
`, config, java, nodes))
	k := &kafkaLab{tb: tb}
	k.command("lab", "up", file)
	k.Lab = must(netlab.Open(name, netlab.Options{}))
	tb.Cleanup(func() { _ = k.Close() })
	k.node, k.office = must(k.Node("kafka1")), must(k.Subnet("office"))
	k.pid = strconv.Itoa(must(k.node.Status(tb.Context())).PID)
	return k
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (k *kafkaLab) command(args ...string) []byte {
	k.tb.Helper()
	var out, problems bytes.Buffer
	if code := Run(k.tb.Context(), append([]string{"brokerlab"}, args...), cli.Env{Stdout: &out, Stderr: &problems}); code != 0 {
		k.tb.Fatalf("%q = exit %d: %s", args, code, &problems)
	}
	return out.Bytes()
}

// group returns a group of count clients that connect from the office subnet, over IPv6 if v6 is set, to the listener
// that is named after the protocol. They authenticate as user, with a password for SASL and with a certificate for SSL.
// Clients without a user send nothing, except on PLAINTEXT.
func (k *kafkaLab) group(protocol fleet.Protocol, user string, v6 bool, count int) fleet.Group {
	g := fleet.Group{
		Name: fmt.Sprint(protocol, user, v6), Count: count, Protocol: protocol, Listener: string(protocol), Source: k.office.In(v6),
		Target:   netip.AddrPortFrom(k.node.Addr(v6), must(k.node.Port(string(protocol)))),
		Software: "test-" + user + "-client", SoftwareVersion: "1.0", Principal: "User:" + user,
	}
	switch {
	case protocol == fleet.Plaintext:
		g.Principal = "User:ANONYMOUS"
	case user == "":
		g.Behaviour, g.Principal = fleet.Silent, ""
	case protocol.SASL():
		for _, u := range k.Topology().Users {
			if u.Name == user {
				g.Username, g.Password = user, u.Password
			}
		}
	default:
		pem := string(must(os.ReadFile(k.UserPEM(user))))
		g.TLS.Certificate, g.TLS.Key = pem, pem
	}
	return g
}

// mixedGroups returns ten clients of several protocols, half of them over IPv6.
func (k *kafkaLab) mixedGroups() (groups []fleet.Group) {
	for _, v6 := range []bool{false, true} {
		groups = append(groups, k.group(fleet.Plaintext, "", v6, 2), k.group(fleet.SSL, "alice", v6, 1),
			k.group(fleet.SASLSSL, "bob", v6, 1), k.group(fleet.SSL, "", v6, 1))
	}
	return groups
}

func (k *kafkaLab) connect(groups ...fleet.Group) *fleet.Fleet {
	k.tb.Helper()
	f := must(fleet.Open(k.tb.Context(), fleet.Plan{Groups: groups, Parallel: 64, Timeout: 2 * time.Minute}))
	k.tb.Cleanup(func() { _ = f.Close() })
	if err := f.FirstError(); err != nil {
		k.tb.Fatal(err)
	}
	return f
}

// listedRow is a row of the JSON document.
type listedRow struct {
	Principal, ListenerName, SecurityProtocol, SoftwareName, SoftwareVersion, State string

	ClientAddress, LocalAddress netip.Addr
	ClientPort, LocalPort       uint16
	ConnectedSince              time.Time
}

// socketPair is the client's and the broker's end of a connection.
type socketPair [2]netip.AddrPort

// list returns the rows of the clients from the subnet.
func (k *kafkaLab) list(flags ...string) map[socketPair]listedRow {
	k.tb.Helper()
	var doc struct{ Connections []listedRow }
	if err := json.Unmarshal(k.command(append([]string{"connections", "list", "--format", "json"}, flags...)...), &doc); err != nil {
		k.tb.Fatal(err)
	}
	rows := map[socketPair]listedRow{}
	for i := range doc.Connections {
		r := &doc.Connections[i]
		pair := socketPair{netip.AddrPortFrom(r.ClientAddress, r.ClientPort), netip.AddrPortFrom(r.LocalAddress, r.LocalPort)}
		if _, twice := rows[pair]; twice {
			k.tb.Errorf("%v is listed twice", pair)
		}
		if slices.ContainsFunc(k.office.Prefixes, func(p netip.Prefix) bool { return p.Contains(r.ClientAddress) }) {
			rows[pair] = *r
		}
	}
	return rows
}

// findRowMismatches compares each client with its listed row, removes that row from the rows map, and describes up to
// ten mismatches. If hasAgentFields is set, a row must have the fields that the Java agent provides, such as the
// principal. Otherwise those must be empty.
func findRowMismatches(clients []fleet.Record, rows map[socketPair]listedRow, hasAgentFields bool) (mismatches []string) {
	for i := range clients {
		c := &clients[i]
		r, ok := rows[socketPair{c.Local, c.Remote}]
		delete(rows, socketPair{c.Local, c.Remote})
		got := []string{r.Principal, r.ListenerName, r.SecurityProtocol, r.SoftwareName, r.SoftwareVersion}
		want := make([]string, len(got))
		if hasAgentFields {
			want = []string{c.Principal, c.Listener, string(c.Protocol), c.Software, c.SoftwareVersion}
		}
		if !ok || !slices.Equal(got, want) {
			mismatches = append(mismatches, fmt.Sprintf("%v: listed %v with %q, want %q", c.Local, ok, got, want))
		}
	}
	return mismatches[:min(len(mismatches), 10)]
}

// awaitAgreement waits until the command lists exactly the clients.
func (k *kafkaLab) awaitAgreement(clients []fleet.Record, agent bool, flags ...string) {
	k.tb.Helper()
	gomega.NewWithT(k.tb).Eventually(func() []string {
		rows := k.list(flags...)
		found := findRowMismatches(clients, rows, agent)
		if len(rows) > 0 {
			found = append(found, fmt.Sprintf("%d rows are of no client", len(rows)))
		}
		return found
	}).WithTimeout(testenv.Timeout).WithPolling(100*time.Millisecond).Should(gomega.BeEmpty(), "%q", flags)
}

func TestApacheKafkaIsListedByItsProcessAndInAMixedLab(t *testing.T) {
	t.Parallel()
	const jmx = " -Dcom.sun.management.jmxremote."
	k := startKafkaLab(t, "listener.name.sasl_plaintext.max.connections: 1",
		"-XX:TieredStopAtLevel=1"+jmx+"port=9999"+jmx+"authenticate=false"+jmx+"ssl=false", "broker1: {kind: broker}")
	f := k.connect(k.mixedGroups()...)
	k.awaitAgreement(f.Up(), false, "--pid", k.pid)
	k.awaitAgreement(f.Up(), true, "--pid", k.pid, "--attach")
	k.awaitAgreement(f.Up(), true, "--lab", k.Name())
	k.checkConnectTimes(f.Up())
	limits := collapseSpaces(string(k.command("limits", "show", "--lab", k.Name(), "--node", "kafka1")))
	if !strings.Contains(limits, "max.connections SASL_PLAINTEXT 1 0 1 static\n") || !strings.Contains(limits, " SASL_SSL 2 0 of 4096 ") {
		t.Errorf("limits show --lab has not the limits and the usage of kafka1:\n%s", limits)
	}

	attach, inLab := "list --attach --pid "+k.pid, "list --lab "+k.Name()
	expectConnections(t, "list --format json --pid "+k.pid, 0, `"nodeId": 2`, `"nodeId": "meta.properties"`, "!does not appear")
	expectConnections(t, attach+" --principal User:alice", 0, "User:alice fd00:1:0:0:0:0:0:", "SSL test-alice-client/1.0 -", "!User:bob",
		"from the agent: CONNECTION-ID, PRINCIPAL, LISTENER, PROTOCOL, SOFTWARE", "unavailable: CONNECTED-SINCE")
	expectConnections(t, attach+" --protocol sasl_ssl --wide", 0, "principal-source principal-builder", "tls TLSv1.3", "sasl PLAIN since -", "!User:alice")
	expectConnections(t, attach+" --group-by software --listener plaintext", 0, "test--client/1.0 4 - - -")
	expectConnections(t, attach+" --listener NOPE", 2, "the listeners are LAB_BROKERS, LAB_CONTROLLERS, PLAINTEXT,")
	expectConnections(t, inLab, 0, "NODE CONNECTION-ID", "test-bob-client", "brokerlab/", "from the agent for Kafka")
	expectConnections(t, inLab+" --group-by principal --listener LAB_CONTROLLERS", 0, "User:CN=kafka1")
	expectConnections(t, inLab+" --node kafka1", 0, "test-bob-client", "!brokerlab/")
	expectConnections(t, inLab+" --node 1", 0, "!test-bob-client", "brokerlab/", "!is left out")
	expectConnections(t, inLab+" --closed", 0, "kafka1 runs Apache Kafka and is left out")
	expectConnections(t, inLab+" --closed --node 2", 2, "keeps no history")
	expectConnections(t, "watch --count 2 --interval 10ms --software test-bob-client --lab "+k.Name(), 0, "connections=2 opened=≥0 closed=≥0")

	// The listener admits one connection. Its acceptor holds the second, and the third stays in the accept queue.
	k.connect(k.group(fleet.SASLPlaintext, "", false, 3))
	jmxClient := must(k.office.Dial(t.Context(), k.office.Addr(0), netip.AddrPortFrom(k.node.Addr(false), 9999)))
	defer jmxClient.Close()
	gomega.NewWithT(t).Eventually(func() string {
		got := run(t, strings.Fields("brokerlab connections "+attach+" --listener SASL_PLAINTEXT")...)
		return fmt.Sprintf("%d rows: %s%s", strings.Count(got.out, "\n")-1, got.out, got.errout)
	}).WithTimeout(testenv.Timeout).WithPolling(100 * time.Millisecond).Should(gomega.And(
		gomega.HavePrefix("2 rows"), gomega.MatchRegexp(`no-channel +- +10\.1\.`), gomega.ContainSubstring("1 connection without a channel"),
		gomega.ContainSubstring("1 connection in the accept queue of port 9094"), gomega.ContainSubstring("1 connection to port 9999, which is not"),
	))

	k.command("lab", "kill", k.Name(), "kafka1")
	expectConnections(t, inLab, 1, "brokerlab/", "broker 2 (kafka1): the node is not running")
}

// checkConnectTimes compares the connect times of a list of the lab with the clients' records.
func (k *kafkaLab) checkConnectTimes(clients []fleet.Record) {
	k.tb.Helper()
	counted := strings.HasPrefix(must(k.Inspect(k.tb.Context())).Kernel, "full") // otherwise there is no eBPF
	rows := k.list("--lab", k.Name())
	for i := range clients {
		c := &clients[i]
		since := rows[socketPair{c.Local, c.Remote}].ConnectedSince
		plausible := since.After(c.Started.Add(-time.Second)) && since.Before(c.Started.Add(c.Ready+time.Second))
		if counted && !plausible || !counted && !since.IsZero() {
			k.tb.Errorf("%v is connected since %v, but connected at %v; eBPF: %v", c.Local, since, c.Started, counted)
		}
	}
}

// BenchmarkListKafka times the whole command for 10,000 connections, and a producer's requests without and during listing.
func BenchmarkListKafka(b *testing.B) {
	testenv.NeedDescriptors(b, 11_000)
	k := startKafkaLab(b, "", "", "")
	k.connect(k.group(fleet.Plaintext, "", false, 4500), k.group(fleet.Plaintext, "", true, 4500),
		k.group(fleet.SSL, "alice", false, 500), k.group(fleet.SASLSSL, "bob", true, 500))
	if listed := len(k.list("--pid", k.pid, "--attach")); listed != 10_000 {
		b.Fatalf("%d connections are listed, want 10000", listed)
	}
	producer := must(kgo.NewClient(kgo.SeedBrokers("kafka1:9092"), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("load"), kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(-1),
		kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
			return k.office.Dial(ctx, k.office.Addr(0), netip.AddrPortFrom(k.node.Addr(false), 9092))
		})))
	defer producer.Close()
	first, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	if err := producer.ProduceSync(first, kgo.StringRecord("creates the topic")).FirstErr(); err != nil {
		b.Fatal(err)
	}
	idle := func() { <-time.After(5 * time.Second) }
	produceP99(b, producer, idle) // warms up the JVM
	for _, flags := range [][]string{{"--attach=false"}, {"--attach"}} {
		list := func() {
			k.command(append([]string{"connections", "list", "--format", "json", "--pid", k.pid}, flags...)...)
		}
		b.Run(flags[0], func(b *testing.B) {
			without := produceP99(b, producer, idle)
			everySecond := produceP99(b, producer, func() {
				tick := time.Tick(time.Second)
				for range 5 {
					list()
					<-tick
				}
			})
			continuous := produceP99(b, producer, func() {
				for b.Loop() {
					list()
				}
			})
			b.ReportMetric(without, "p99-ms-without")
			b.ReportMetric(everySecond, "p99-ms-list-every-second")
			b.ReportMetric(continuous, "p99-ms-list-continuously")
		})
	}
}

// produceP99 sends a record every 5 ms while during runs, and returns the 99th percentile of the time until it is acknowledged.
func produceP99(b *testing.B, producer *kgo.Client, during func()) (millis float64) {
	b.Helper()
	times := fleet.NewHistogram() // kgo calls the promises one after another
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	var sending sync.WaitGroup
	sending.Go(func() {
		for tick := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-tick {
			sent := time.Now()
			producer.Produce(context.WithoutCancel(ctx), kgo.SliceRecord(make([]byte, 100)), func(_ *kgo.Record, err error) {
				if err = errors.Join(err, times.RecordValue(time.Since(sent).Microseconds())); err != nil {
					b.Error(err)
				}
			})
		}
	})
	during()
	stop()
	sending.Wait()
	if err := producer.Flush(b.Context()); err != nil {
		b.Fatal(err)
	}
	return float64(times.ValueAtQuantile(99)) / 1000
}
