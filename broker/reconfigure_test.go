package broker_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// startReconfigurableBroker starts a broker to which the listeners ADDED and SPARE can be added. They are not
// advertised, because an advertised listener cannot be removed.
func startReconfigurableBroker(t *testing.T, extraProperties string, opts ...broker.Option) *broker.Broker {
	t.Helper()
	return start(t, loadConfig(t, `listeners=PLAINTEXT://127.0.0.1:0
advertised.listeners=PLAINTEXT://127.0.0.1:0
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,ADDED:PLAINTEXT,SPARE:SASL_PLAINTEXT
metrics.listener=127.0.0.1:0
`+extraProperties), opts...)
}

// mustAlter is like [alterBrokerConfigs], but fails the test if the broker refuses the change.
func mustAlter(r *rawConn, resource string, configs map[string]*string) {
	r.t.Helper()
	if code, message := alterBrokerConfigs(r, resource, configs); code != 0 {
		r.t.Fatalf("alter %q = %d %s, want it done", resource, code, message)
	}
}

// scrapeMetrics returns the body of the broker's /metrics page.
func scrapeMetrics(t *testing.T, b *broker.Broker) string {
	t.Helper()
	req, err := http.NewRequestWithContext(testContext(t), http.MethodGet, "http://"+b.MetricsAddr().String()+"/metrics", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestListenerIsAddedAndRemovedWhileClientsAreConnected(t *testing.T) {
	t.Parallel()
	kernel := &fakeKernel{report: func(ports []uint16) broker.KernelReport {
		r := broker.KernelReport{Mode: broker.KernelModeFull, Exactness: broker.KernelExact}
		for _, port := range ports {
			r.Ports = append(r.Ports, broker.KernelPort{Port: port})
		}
		return r
	}}
	b := startReconfigurableBroker(t, "", broker.WithKernel(kernel))
	plaintextConn := dial(t, b.Addr("PLAINTEXT"))
	mustAlter(plaintextConn, "1", map[string]*string{"listeners": new("PLAINTEXT://127.0.0.1:0,ADDED://127.0.0.1:0")})

	addedAddr := b.Addr("ADDED")
	kernel.mu.Lock()
	if !slices.Contains(kernel.watched, addedAddr.Port()) {
		t.Errorf("watched ports %v, want %d among them", kernel.watched, addedAddr.Port())
	}
	kernel.mu.Unlock()
	addedConn := dial(t, addedAddr)
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 12
	if brokers := roundTrip[*kmsg.MetadataResponse](addedConn, metadata).Brokers; len(brokers) != 1 || brokers[0].Port != int32(addedAddr.Port()) {
		t.Errorf("Metadata through ADDED = %+v, want port %d", brokers, addedAddr.Port())
	}
	cluster := kmsg.NewPtrDescribeClusterRequest()
	if brokers := roundTrip[*kmsg.DescribeClusterResponse](addedConn, cluster).Brokers; len(brokers) != 1 || brokers[0].Port != int32(addedAddr.Port()) {
		t.Errorf("DescribeCluster through ADDED = %+v, want port %d", brokers, addedAddr.Port())
	}
	if findConnection(listConnections(plaintextConn, nil, nil, new("ADDED")).Connections, addedConn) == nil {
		t.Error("the list does not show the connection through ADDED")
	}
	if series := `kafka_server_socket_server_metrics_connection_count{listener="ADDED"} 1`; !strings.Contains(scrapeMetrics(t, b), series) {
		t.Errorf("metrics lack %s", series)
	}
	if ports := roundTrip[*protocol.DescribeKernelResponse](plaintextConn, protocol.NewPtrDescribeKernelRequest()).Ports; len(ports) != 2 {
		t.Errorf("DescribeKernel has ports %+v, want two", ports)
	}

	// A request that removes its own listener still gets a response.
	mustAlter(addedConn, "1", map[string]*string{"listeners": nil})
	addedConn.wantClosedWithoutResponse("a connection of a listener that was removed")
	testenv.Eventually(t, "the connection leaves the list", func() bool { return len(listConnections(plaintextConn, nil, nil, new("ADDED")).Connections) == 0 })
	testenv.Eventually(t, "the connection is remembered as closed by the change", func() bool {
		closed := roundTrip[*protocol.DescribeClosedConnectionsResponse](plaintextConn, protocol.NewPtrDescribeClosedConnectionsRequest()).Connections
		return slices.ContainsFunc(closed, func(c protocol.DescribeClosedConnectionsResponseConnection) bool {
			return c.ListenerName == "ADDED" && c.Reason == "listener_changed"
		})
	})
	var d net.Dialer
	if conn, err := d.DialContext(testContext(t), "tcp", addedAddr.String()); err == nil {
		_ = conn.Close()
		t.Error("the removed listener still takes connections")
	}
	if strings.Contains(scrapeMetrics(t, b), `listener="ADDED"`) {
		t.Error("metrics still show ADDED")
	}
	if ports := roundTrip[*protocol.DescribeKernelResponse](plaintextConn, protocol.NewPtrDescribeKernelRequest()).Ports; len(ports) != 1 {
		t.Errorf("DescribeKernel has ports %+v, want one", ports)
	}
	if b.Addr("ADDED") != (netip.AddrPort{}) {
		t.Errorf("Addr(ADDED) = %v, want none", b.Addr("ADDED"))
	}
	// The listener's name and port can be used again.
	mustAlter(plaintextConn, "1", map[string]*string{"listeners": new("PLAINTEXT://127.0.0.1:0,ADDED://" + addedAddr.String())})
	roundTrip[*kmsg.MetadataResponse](dial(t, addedAddr), metadata)
}

func TestClientsKeepWorkingWhileThreadCountsChange(t *testing.T) {
	t.Parallel()
	b := startReconfigurableBroker(t, "num.network.threads=2\n")
	ctx := testContext(t)
	const clients, rounds = 6, 6
	producingCtx, cancel := context.WithCancel(ctx)
	var producing sync.WaitGroup
	sent := make([]int, clients)
	stayConnected := kgo.ConnIdleTimeout(2 * testenv.Timeout) // so that only the broker empties a surplus thread
	for i := range clients {
		c := client(t, b.Addr("PLAINTEXT"), stayConnected, kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("carried"), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
		producing.Go(func() {
			for producingCtx.Err() == nil {
				// If a connection closes before its first response, franz-go assumes that SASL or TLS is missing and
				// does not retry. Removing a network thread can cause that, so these errors are tolerated.
				if err := c.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err == nil {
					sent[i]++
				} else if ctx.Err() != nil || !strings.Contains(err.Error(), "is SASL missing?") && !strings.Contains(err.Error(), "is TLS missing?") {
					t.Errorf("client %d: produce: %v", i, err)
					return
				}
			}
		})
	}
	networkThreads := []string{"4", "8", "4", "2", "1", "2"}
	ioThreads := []string{"8", "16", "8", "4", "4", "8"}
	for round := range rounds {
		// A change may close the connection that requested it, after the response, so each change uses a new
		// connection.
		mustAlter(dial(t, b.Addr("PLAINTEXT")), "1", map[string]*string{
			"num.network.threads": &networkThreads[round], "num.io.threads": &ioThreads[round],
		})
	}
	cancel()
	producing.Wait()
	total := 0
	for _, n := range sent {
		total += n
	}
	if total == 0 {
		t.Error("nothing was produced")
	}
	consumer := client(t, b.Addr("PLAINTEXT"), stayConnected, kgo.ConsumeTopics("carried"))
	got := 0
	for got < total {
		f := consumer.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("poll after %d of %d: %v", got, total, err)
		}
		got += f.NumRecords()
	}
	operator := dial(t, b.Addr("PLAINTEXT"))
	testenv.Eventually(t, "the surplus network threads to close their connections", func() bool {
		return len(processorIDs(listConnections(operator, nil, nil, nil).Connections)) <= 2
	})
}

// processorIDs returns the distinct IDs of the network threads that serve the connections.
func processorIDs(connections []protocol.ListClientConnectionsResponseConnection) (ids []string) {
	for i := range connections {
		// A connection ID has the form local-remote-thread-index.
		parts := strings.Split(connections[i].ConnectionID, "-")
		if id := parts[len(parts)-2]; !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// plainLogin authenticates with PLAIN and returns the broker's response, which may be a failure.
func plainLogin(r *rawConn, user, password string) *kmsg.SASLAuthenticateResponse {
	r.t.Helper()
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	return roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("\x00"+user+"\x00"+password))
}

const internalListener = `listeners=PLAINTEXT://127.0.0.1:0,INTERNAL://127.0.0.1:0
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT
listener.name.internal.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.internal.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="a";
`

func TestAlteredSessionLifetimeAppliesToTheNextAuthentication(t *testing.T) {
	t.Parallel()
	b := start(t, loadConfig(t, internalListener))
	r := dial(t, b.Addr("PLAINTEXT"))
	before := dial(t, b.Addr("INTERNAL"))
	if got := plainLogin(before, "alice", "a").SessionLifetimeMillis; got != 0 {
		t.Errorf("lifetime = %d, want none", got)
	}
	mustAlter(r, "1", map[string]*string{"listener.name.internal.connections.max.reauth.ms": new("60000")})
	if got := plainLogin(dial(t, b.Addr("INTERNAL")), "alice", "a").SessionLifetimeMillis; got != 60000 {
		t.Errorf("lifetime = %d, want 60000", got)
	}
	mustAlter(r, "1", map[string]*string{"listener.name.internal.plain.connections.max.reauth.ms": new("30000")})
	if got := plainLogin(dial(t, b.Addr("INTERNAL")), "alice", "a").SessionLifetimeMillis; got != 30000 {
		t.Errorf("lifetime = %d, want the mechanism's own, 30000", got)
	}
	mustAlter(r, "1", map[string]*string{"listener.name.internal.connections.max.reauth.ms": nil, "listener.name.internal.plain.connections.max.reauth.ms": nil})
	if got := plainLogin(dial(t, b.Addr("INTERNAL")), "alice", "a").SessionLifetimeMillis; got != 0 {
		t.Errorf("lifetime = %d, want none again", got)
	}
	// The earlier session has no lifetime, so it stays valid.
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 12
	roundTrip[*kmsg.MetadataResponse](before, metadata)
}

func TestAlteredUsersAndMechanismsApplyToTheNextAuthentication(t *testing.T) {
	t.Parallel()
	b := start(t, loadConfig(t, internalListener))
	r := dial(t, b.Addr("PLAINTEXT"))
	mustAlter(r, "1", map[string]*string{"listener.name.internal.plain.sasl.jaas.config": new(`org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="b";`)})
	if got := plainLogin(dial(t, b.Addr("INTERNAL")), "bob", "b"); got.ErrorCode != 0 {
		t.Errorf("bob = %d, want in", got.ErrorCode)
	}
	if got := plainLogin(dial(t, b.Addr("INTERNAL")), "alice", "a"); got.ErrorCode != 58 {
		t.Errorf("alice = %d, want 58", got.ErrorCode)
	}
	if c := describeBrokerConfigs(r, "1")["listener.name.internal.plain.sasl.jaas.config"]; !c.IsSensitive || c.Value != nil || c.Source != kmsg.ConfigSourceDynamicBrokerConfig {
		t.Errorf("the users are described as %+v, want hidden", c)
	}
	mustAlter(r, "1", map[string]*string{"listener.name.internal.sasl.enabled.mechanisms": new("SCRAM-SHA-256")})
	if got := roundTrip[*kmsg.SASLHandshakeResponse](dial(t, b.Addr("INTERNAL")), saslHandshakeRequest("PLAIN")); got.ErrorCode != 33 || !slices.Equal(got.SupportedMechanisms, []string{"SCRAM-SHA-256"}) {
		t.Errorf("handshake = %+v, want 33 and SCRAM-SHA-256", got)
	}
	if code, message := alterBrokerConfigs(r, "1", map[string]*string{"listener.name.internal.sasl.enabled.mechanisms": new("GSSAPI")}); code != 42 || !strings.Contains(message, "GSSAPI is not supported") {
		t.Errorf("GSSAPI = %d %s, want it refused", code, message)
	}
	mustAlter(r, "1", map[string]*string{"listener.name.internal.sasl.enabled.mechanisms": nil, "listener.name.internal.plain.sasl.jaas.config": nil})
	c := client(t, b.Addr("INTERNAL"), kgo.SASL(plain.Auth{User: "alice", Pass: "a"}.AsMechanism()))
	if err := c.Ping(testContext(t)); err != nil {
		t.Errorf("alice after the values of the file hold again: %v", err)
	}
}

func TestAlteredClientAuthAppliesToNewConnections(t *testing.T) {
	t.Parallel()
	b, filled := startAlterableBroker(t)
	r := dial(t, b.Addr("PLAINTEXT"))
	dir := filled.Replace("$STORES")
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "one.pem"), filepath.Join(dir, "one.pem"))
	if err != nil {
		t.Fatal(err)
	}
	anonymous := &tls.Config{InsecureSkipVerify: true}
	certified := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}}
	principal := func(config *tls.Config) string {
		conn := overTLS(t, dial(t, b.Addr("SECURE")), config)
		roundTrip[*kmsg.ApiVersionsResponse](conn, versionsRequest(3))
		row := findConnection(listConnections(r, nil, nil, new("SECURE")).Connections, conn)
		if row == nil {
			t.Fatal("the list lacks a connection")
		}
		return row.Principal
	}
	if got := principal(anonymous); got != "User:ANONYMOUS" {
		t.Errorf("principal = %s, want ANONYMOUS", got)
	}
	mustAlter(r, "1", map[string]*string{"listener.name.secure.ssl.client.auth": new("required"), "listener.name.secure.ssl.principal.mapping.rules": new(`RULE:^CN=(.*)$/$1/U,DEFAULT`)})
	if got := principal(certified); got != "User:ONE" {
		t.Errorf("principal = %s, want ONE", got)
	}
	conn := overTLS(t, dial(t, b.Addr("SECURE")), anonymous)
	conn.send(versionsRequest(3))
	if _, err := conn.readResponse(false); err == nil {
		t.Error("a client without a certificate is served")
	}
}

func TestWatchedStoresAreLoadedWhenTheirFilesChange(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writePEMStores(t, filepath.Join(dir, "one.pem"), "one", []string{"localhost"})
	b := start(t, loadConfig(t, alterableProperties(dir, "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0")+"brokerlab.ssl.store.watch.ms=20\n"))
	shown := func() *x509.Certificate {
		t.Helper()
		conn, err := (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}).DialContext(testContext(t), "tcp", b.Addr("SECURE").String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		return conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	}
	first := shown()
	writePEMStores(t, filepath.Join(dir, "one.pem"), "one", []string{"localhost"})
	testenv.Eventually(t, "the renewed certificate is shown", func() bool { return !shown().Equal(first) })
	second := shown()
	if err := os.WriteFile(filepath.Join(dir, "one.pem"), []byte("broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if !shown().Equal(second) {
			t.Fatal("a broken store has replaced a good one")
		}
	}
}

func TestEngineHonoursAlteredConfigs(t *testing.T) {
	t.Parallel()
	b := startReconfigurableBroker(t, "")
	r := dial(t, b.Addr("PLAINTEXT"))
	c := client(t, b.Addr("PLAINTEXT"), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("small"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	big := &kgo.Record{Value: make([]byte, 5000)}
	if err := c.ProduceSync(testContext(t), big).FirstErr(); err != nil {
		t.Fatal(err)
	}
	mustAlter(r, "", map[string]*string{"message.max.bytes": new("1000")})
	if err := c.ProduceSync(testContext(t), &kgo.Record{Value: make([]byte, 5000)}).FirstErr(); err == nil {
		t.Error("a record above message.max.bytes is taken")
	}
	mustAlter(r, "1", map[string]*string{"message.max.bytes": new("100000")})
	if err := c.ProduceSync(testContext(t), &kgo.Record{Value: make([]byte, 5000)}).FirstErr(); err != nil {
		t.Errorf("the broker's own value does not win: %v", err)
	}
}

func TestAlteredConfigsSurviveKill9(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startChild(t, dir)
	seed, err := netip.ParseAddrPort(first.addr)
	if err != nil {
		t.Fatal(err)
	}
	port := testenv.FreePort(t)
	r := dial(t, seed)
	mustAlter(r, "", map[string]*string{"num.io.threads": new("6"), "max.connections": new("1000")})
	mustAlter(r, "1", map[string]*string{
		"num.io.threads": new("5"), "nobody.knows": new("x"),
		"listener.security.protocol.map": new("PLAINTEXT:PLAINTEXT,ADDED:PLAINTEXT"),
		"listeners":                      new(fmt.Sprintf("PLAINTEXT://127.0.0.1:0,ADDED://127.0.0.1:%d", port)),
	})
	before := formatDynamicConfigs(r)
	first.kill()

	startChild(t, dir)
	again := dial(t, netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(port)))
	if after := formatDynamicConfigs(again); after != before {
		t.Errorf("after kill -9 the configs are\n%s\nwant\n%s", after, before)
	}
	if c := describeBrokerConfigs(again, "1")["num.io.threads"]; *c.Value != "5" || c.Source != kmsg.ConfigSourceDynamicBrokerConfig {
		t.Errorf("num.io.threads = %+v, want the broker's own 5", c)
	}
	// A change may at most double the thread count, and the current count is the stored 5.
	if code, message := alterBrokerConfigs(again, "1", map[string]*string{"num.io.threads": new("11")}); code != 42 || !strings.Contains(message, "current value 5") {
		t.Errorf("11 threads = %d %s, want the bound of 5", code, message)
	}
}

func TestBrokerStartsIfPortOfStoredListenerIsTaken(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startChild(t, dir)
	seed, err := netip.ParseAddrPort(first.addr)
	if err != nil {
		t.Fatal(err)
	}
	port := testenv.FreePort(t)
	mustAlter(dial(t, seed), "1", map[string]*string{
		"listener.security.protocol.map": new("PLAINTEXT:PLAINTEXT,ADDED:PLAINTEXT"),
		"listeners":                      new(fmt.Sprintf("PLAINTEXT://127.0.0.1:0,ADDED://127.0.0.1:%d", port)),
	})
	first.kill()
	taken, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	second, err := netip.ParseAddrPort(startChild(t, dir).addr)
	if err != nil {
		t.Fatal(err)
	}
	mustAlter(dial(t, second), "1", map[string]*string{"max.connections": new("1000")})
}

func TestValidatedOrFailedListenerChangeLeavesNoSocket(t *testing.T) {
	t.Parallel()
	b := startReconfigurableBroker(t, "")
	r := dial(t, b.Addr("PLAINTEXT"))
	port := testenv.FreePort(t)
	value := fmt.Sprintf("PLAINTEXT://127.0.0.1:0,ADDED://127.0.0.1:%d", port)
	const legacy, validateOnly = false, true
	setListeners := func(add func(string, kmsg.IncrementalAlterConfigOp, *string)) {
		add("listeners", kmsg.IncrementalAlterConfigOpSet, &value)
	}
	code, message := sendAlteration(r, legacy, validateOnly, "1", setListeners)
	if code != 0 {
		t.Fatalf("validate = %d %s", code, message)
	}
	// Add two listeners, of which the second cannot be bound. The first one's socket must be closed again.
	value = fmt.Sprintf("PLAINTEXT://127.0.0.1:0,ADDED://127.0.0.1:%d,SPARE://127.0.0.1:%d", port, b.Addr("PLAINTEXT").Port())
	if code, _ = alterBrokerConfigs(r, "1", map[string]*string{
		"listeners": &value, "listener.name.spare.sasl.enabled.mechanisms": new("SCRAM-SHA-256"),
	}); code != 42 {
		t.Errorf("alter = %d, want 42", code)
	}
	socket, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		t.Fatalf("the port of a refused listener is not free: %v", err)
	}
	_ = socket.Close()
}
