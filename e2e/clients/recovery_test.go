package clients

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// runDisruptions has a client produce and consume in a loop, and records its recovery from a series of disruptions:
//   - The listener is full when the client starts.
//   - With SASL, the sessions expire.
//   - The broker evicts the client's connections.
//   - The broker shuts down and starts again.
//   - The broker is killed, starts again, and for a while closes every new connection.
func runDisruptions(t *testing.T, env *buildEnv, recorded, got *clientResult, command []string, tr transport) {
	t.Helper()
	const slots = 20
	prefix := "listener.name." + strings.ToLower(tr.listener()) + "."
	sasl := strings.HasPrefix(tr.protocol, "SASL")
	more := []string{prefix + "max.connections=20", "max.connections.per.ip.overrides=" + adminIP + ":1000"}
	if sasl {
		more = append(more, prefix+"connections.max.reauth.ms=3000")
	}
	b := startBroker(t, env, more...)
	b.createTopics("loop")
	listener := `listener="` + tr.listener() + `"`
	openConnections := func() int { return b.sumMetric("kafka_server_socket_server_metrics_connection_count", listener) }

	var held []net.Conn
	r := b.newRequest(tr, "loop", "loop")
	r.TimeoutMS = 600_000
	for range slots {
		c, err := net.Dial("tcp", r.Bootstrap)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		held = append(held, c)
	}
	b.awaitMetric("the listener is full", func() bool { return openConnections() == slots })
	s := &loopClient{t: t, process: startProgram(t, command, r), result: got, transport: tr}

	kit.Eventually(t, "the client is connected, though nobody has accepted it", func() bool {
		return countConnected(t, b.port[tr.listener()]) > slots || s.hasExited()
	})
	began := time.Now()
	s.sleep(4 * time.Second)
	for _, c := range held {
		c.Close()
	}
	if !s.awaitRecovery("slot", began, recovery{}) {
		return
	}
	s.awaitRounds(3)
	// a connection reports the software in its first request, which it may not have sent yet
	if recorded.Software != "" {
		kit.WaitFor(time.Minute, func() bool { return b.clientSoftware(tr) != "" || *kafkaFlag })
	}
	got.recordSoftware(b.clientSoftware(tr))
	got.recordOpenConnections(openConnections())

	if sasl {
		s.outlastSessions(b, listener, recorded.Troubles[tr.String()]["reauth"].Times > 0)
		if !*kafkaFlag { // Kafka would accept this change and then reject everything else
			b.setConfigs(prefix + "connections.max.reauth.ms=0")
		}
	}

	s.awaitRounds(1)
	began = time.Now()
	lowLimit := "max.connections=1"
	if *kafkaFlag {
		lowLimit = "max.connections=4" // the limit also applies to Kafka's controller listener
	}
	b.setConfigs(lowLimit)
	evicted := func() int {
		return b.sumMetric("brokerlab_connections_closed_total", listener, `reason="evicted_max_connections"`)
	}
	b.awaitMetric("an idle connection is evicted", func() bool { return evicted() > 0 })
	b.setConfigs("max.connections=1000")
	if !s.awaitRecovery("evicted", began, recovery{Times: evicted()}) {
		return
	}

	began = time.Now()
	b.stop(syscall.SIGTERM)
	s.sleep(2 * time.Second)
	b.start()
	if !s.awaitRecovery("restart", began, recovery{}) {
		return
	}
	s.awaitRounds(1)

	began = time.Now()
	b.stop(syscall.SIGKILL)
	b.appendProperties("max.connections.per.ip=0")
	b.start()
	refused := func() int {
		return b.sumMetric("brokerlab_connections_outcome_total", listener, `reason="per_ip_limit"`)
	}
	b.awaitMetric("the client connects and is closed", func() bool { return refused() > 0 })
	before := refused()
	s.sleep(4 * time.Second)
	times := refused() - before
	if tr == primaryTransport() {
		other := b.newRequest(transport{"PLAINTEXT", "IPv4"}, "metadata", "loop")
		other.Bootstrap, other.TimeoutMS = b.otherAddress(), 5000
		got.recordRefusal(t, "eof", (&program{command: command}).run(t, other), nil, b.sumMetric("brokerlab_connections_outcome_total", `listener="OTHER"`, `reason="per_ip_limit"`))
	}
	b.setConfigs("max.connections.per.ip=1000")
	s.awaitRecovery("eof", began, recovery{Times: times})
	s.process.stop(t)
	s.checkRecordCount(b)
}

// runIdleTimeout has a client produce and consume with pauses that are longer than the broker's idle timeout, and
// records its recovery.
func runIdleTimeout(t *testing.T, env *buildEnv, got *clientResult, command []string, tr transport) {
	t.Helper()
	b := startBroker(t, env, "connections.max.idle.ms=1000")
	b.createTopics("loop")
	r := b.newRequest(tr, "loop", "loop")
	r.TimeoutMS, r.PauseMS = 600_000, 3000
	s := &loopClient{t: t, process: startProgram(t, command, r), result: got, transport: tr}
	closed := func() int {
		return b.sumMetric("brokerlab_connections_closed_total", `listener="`+tr.listener()+`"`, `reason="idle"`)
	}
	s.awaitRounds(1)
	began, before := time.Now(), closed()
	s.awaitRounds(2)
	b.awaitMetric("an idle connection is closed", func() bool { return closed() > before || s.hasExited() })
	s.awaitRecovery("idle", began, recovery{Times: closed() - before})
	s.process.stop(t)
}

// loopClient is a client program that is running the loop operation.
type loopClient struct {
	t         *testing.T
	process   *process
	result    *clientResult
	transport transport
}

// sleep lets a disruption last for d.
func (*loopClient) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	<-timer.C
}

// awaitRounds waits for n more successful rounds. It fails the test if the program exits or takes too long.
func (c *loopClient) awaitRounds(n int) {
	c.t.Helper()
	now := time.Now()
	if !kit.WaitFor(kit.Timeout, func() bool { return c.process.successesAfter(now) >= n || c.hasExited() }) || c.hasExited() {
		c.t.Fatalf("%d more rounds went well, want %d; stderr: %s", c.process.successesAfter(now), n, kit.LastLines(c.process.stderr.String(), 5))
	}
}

func (c *loopClient) hasExited() bool { return c.process.hasExited() }

// awaitRecovery waits for the first successful round after a disruption that has just ended. It records the result with
// the errors since began, and reports whether the client recovered.
func (c *loopClient) awaitRecovery(name string, began time.Time, seen recovery) bool {
	c.t.Helper()
	endedAt := time.Now()
	seen.Works = kit.WaitFor(kit.Timeout, func() bool { return c.process.successesAfter(endedAt) > 0 || c.hasExited() }) && !c.hasExited()
	seen.ResumedMS = time.Since(endedAt).Milliseconds()
	for _, l := range c.process.errorsBetween(began, time.Now()) {
		seen.Said = append(seen.Said, l.errorText())
	}
	if c.hasExited() {
		seen.Said = append(seen.Said, "the program ended: "+lastLine(c.process.stderr.String()))
	}
	c.result.recordRecovery(c.transport, name, seen)
	if !seen.Works {
		c.t.Errorf("%s over %v: the client did not go on; it said %q", name, c.transport, seen.Said)
	}
	return seen.Works
}

// outlastSessions lets several SASL session lifetimes pass, and records the client's recovery. If the client is known
// to re-authenticate, it waits until that has happened, which can take longer on a busy machine.
func (c *loopClient) outlastSessions(b *broker, listener string, canReauthenticate bool) {
	c.t.Helper()
	reauthentications := func() int {
		return b.sumMetric("kafka_server_socket_server_metrics_successful_reauthentication_total", listener)
	}
	killed := func() int {
		return b.sumMetric("kafka_network_socketserver_expiredconnectionskilledcount_value", listener)
	}
	began := time.Now()
	kit.WaitFor(kit.Timeout, func() bool {
		happened := reauthentications()+killed() > 1 && (reauthentications() > 0 || !canReauthenticate)
		return time.Since(began) > 7*time.Second && (*kafkaFlag || happened) || c.hasExited()
	})
	seen := recovery{Times: reauthentications(), Killed: killed()}
	c.awaitRecovery("reauth", began, seen)
}

// countConnected counts the established client sockets whose remote port is port, whether or not the server has
// accepted them.
func countConnected(t *testing.T, port int) int {
	t.Helper()
	n, portSuffix := 0, fmt.Sprintf(":%04X", port)
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, err := os.ReadFile(table)
		if err != nil {
			t.Logf("%v: its sockets are not counted", err)
		}
		for l := range strings.Lines(string(text)) {
			if f := strings.Fields(l); len(f) > 3 && strings.HasSuffix(f[2], portSuffix) && f[3] == "01" {
				n++
			}
		}
	}
	return n
}

// appendProperties adds lines to server.properties for the broker's next start.
func (b *broker) appendProperties(lines ...string) {
	b.t.Helper()
	appendFile(b.t, b.dir+"/server.properties", strings.Join(lines, "\n")+"\n")
}

// otherAddress returns the address of the listener OTHER.
func (b *broker) otherAddress() string {
	return net.JoinHostPort("127.0.0.1", itoa(b.port["OTHER"]))
}

// checkRecordCount checks that the topic has at least as many records as there were successful rounds.
func (c *loopClient) checkRecordCount(b *broker) {
	c.t.Helper()
	var sent int
	for _, l := range c.process.output() {
		if l.OK {
			sent++
		}
	}
	ends, err := b.admin.ListEndOffsets(b.ctx(), "loop")
	if err != nil {
		c.t.Fatal(err)
	}
	end, _ := ends.Lookup("loop", 0)
	if int(end.Offset) < sent {
		c.t.Errorf("the topic has %d records, want at least the %d that were told as sent", end.Offset, sent)
	}
}
