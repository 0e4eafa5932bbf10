//go:build soak

package soak

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const (
	limitsInternal = "127.0.0.1:29831"
	limitsPlain    = "127.0.0.1:29832"
	limitsTLS      = "127.0.0.1:29833"
	limitsSASL     = "127.0.0.1:29834"
	limitsSASLTLS  = "127.0.0.1:29835"
	limitsMetrics  = "127.0.0.1:29836"
)

// The broker's connection limits, and the number of concurrent clients, which is high enough to reach the limits.
const (
	maxConnections         = 100 // max.connections
	maxTLSConnections      = 15  // max.ssl.connections, over both TLS listeners
	maxSASLConnections     = 10  // listener.name.sasl_plaintext.max.connections
	maxSharedIPConnections = 2   // per-IP limit of the one address that many clients share
	concurrentClients      = 250 // clients that are connected or connecting at any time
)

const (
	totalSeries = "kafka_network_connectionquotas_connectionscount_value"
	sslSeries   = "kafka_network_connectionquotas_sslconnectionscount_value"
)

// A million clients connect over all four security protocols to a broker that is constantly at its limits. They close
// with FIN or RST, some without sending anything, and some are rejected by the per-IP limit. The kernel's high-water
// marks of served connections must reach the total, TLS and SASL_PLAINTEXT limits, and never exceed them. Afterwards
// the connection and descriptor counts must be back at their earlier values, and every slot must be usable.
func TestAMillionConnectionsStayWithinTheLimits(t *testing.T) {
	total := envCount(t, "SOAK_CONNECTIONS", 1_000_000)
	brokerProc := startLimitedBroker(t)
	c := newClient(t, kgo.SeedBrokers(limitsInternal))
	awaitBroker(t, c)
	adminClient := admin.New(c)
	if counts := describeKernel(t, adminClient); counts.Exactness != broker.KernelExact {
		t.Skipf("the kernel's count is %s here: %s", counts.Exactness, counts.Why)
	}
	descriptors := brokerProc.countDescriptors(t)
	progressLog := newProgress("limits", total)
	rejectedClients, err := runClients(t, total, func(started int64) {
		counts := describeKernel(t, adminClient)
		if violation := findViolation(counts); violation != "" {
			t.Fatal(violation)
		}
		progressLog.update(int(min(started, int64(total))), fmt.Sprintf(", served at once at most %d, TLS %d", counts.Group.ServedMax, counts.Group.ServedTLSMax))
	})
	if err != nil {
		t.Fatal(err)
	}
	took := time.Since(progressLog.started)
	counts := describeKernel(t, adminClient)
	if violation := findViolation(counts); violation != "" {
		t.Error(violation)
	}
	servedMax := map[string]int64{"PLAINTEXT": 0}
	for i := range counts.Ports {
		servedMax[counts.Ports[i].ListenerName] = counts.Ports[i].Gauge.ServedMax
	}
	if counts.Group.ServedMax != maxConnections || counts.Group.ServedTLSMax != maxTLSConnections || servedMax["SASL_PLAINTEXT"] != maxSASLConnections {
		t.Errorf("served at once at most %d, TLS %d, by listener %v: the limits were not reached", counts.Group.ServedMax, counts.Group.ServedTLSMax, servedMax)
	}
	rejectedByBroker := int(readMetric(t, limitsMetrics, `brokerlab_connections_closed_total{listener="PLAINTEXT",reason="per_ip_limit"}`))
	if rejectedByBroker == 0 || rejectedByBroker < int(rejectedClients) {
		t.Errorf("the broker turned away %d, clients saw %d", rejectedByBroker, rejectedClients)
	}
	testenv.Eventually(t, "every count is what it was", func() bool { return findLeftovers(t, adminClient, brokerProc, descriptors) == "" })
	fillAllSlots(t, int(readMetric(t, limitsMetrics, totalSeries)))
	testenv.Eventually(t, "every count is what it was again", func() bool { return findLeftovers(t, adminClient, brokerProc, descriptors) == "" })
	progressLog.summary("%d connections, %.0f a second, with %d clients at once; served at one instant at most %d of max.connections=%d, TLS %d of max.ssl.connections=%d, "+
		"SASL_PLAINTEXT %d of its %d (kernel, %s, %d served in all); %d turned away by max.connections.per.ip=%d; afterwards no slot missing",
		total, float64(total)/took.Seconds(), concurrentClients, counts.Group.ServedMax, maxConnections, counts.Group.ServedTLSMax, maxTLSConnections,
		servedMax["SASL_PLAINTEXT"], maxSASLConnections, counts.Exactness, counts.Group.ServedTotal, rejectedByBroker, maxSharedIPConnections)
}

// startLimitedBroker starts a broker with the limits above, and with an inter-broker listener for admin requests.
func startLimitedBroker(t *testing.T) *brokerProcess {
	t.Helper()
	dir := t.TempDir()
	config := filepath.Join(dir, "server.properties")
	const alice = "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"secret\";"
	properties := "node.id=1\nlisteners=INTERNAL://" + limitsInternal + ",PLAINTEXT://" + limitsPlain + ",SSL://" + limitsTLS +
		",SASL_PLAINTEXT://" + limitsSASL + ",SASL_SSL://" + limitsSASLTLS +
		"\nlistener.security.protocol.map=INTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL" +
		"\ninter.broker.listener.name=INTERNAL\nssl.keystore.type=PEM\nssl.keystore.location=" + writeSelfSignedKeyStore(t) + "\nsasl.enabled.mechanisms=PLAIN\n" +
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + alice + "\nlistener.name.sasl_ssl.plain.sasl.jaas.config=" + alice + "\n" +
		fmt.Sprintf("max.connections=%d\nmax.ssl.connections=%d\nlistener.name.sasl_plaintext.max.connections=%d\n", maxConnections, maxTLSConnections, maxSASLConnections) +
		fmt.Sprintf("max.connections.per.ip.overrides=127.9.9.9:%d\nlistener.name.internal.max.connections=1000\n", maxSharedIPConnections) +
		"metrics.listener=" + limitsMetrics + "\nsocket.listen.backlog.size=4096\nlog.dirs=" + dir + "/data\n"
	if err := os.WriteFile(config, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	return startBroker(t, config)
}

// describeKernel returns the kernel's counts so far, per listener and in total.
func describeKernel(t *testing.T, a *admin.Client) *protocol.DescribeKernelResponse {
	t.Helper()
	responses, err := a.DescribeKernel(t.Context(), admin.KernelFilter{})
	if err != nil || len(responses) != 1 {
		t.Fatalf("DescribeKernel = %d answers, %v, want one", len(responses), err)
	}
	return responses[0]
}

// findViolation describes the first high-water mark that exceeds its limit, or a count that is no longer exact. It
// returns "" if there is neither.
func findViolation(counts *protocol.DescribeKernelResponse) string {
	if counts.Exactness != broker.KernelExact {
		return "the kernel's count is no longer exact: " + counts.Why
	}
	if counts.Group.ServedMax > maxConnections {
		return fmt.Sprintf("the kernel saw %d served at one instant, over max.connections=%d", counts.Group.ServedMax, maxConnections)
	}
	if counts.Group.ServedTLSMax > maxTLSConnections {
		return fmt.Sprintf("the kernel saw %d TLS connections served at one instant, over max.ssl.connections=%d", counts.Group.ServedTLSMax, maxTLSConnections)
	}
	for i := range counts.Ports {
		if p := &counts.Ports[i]; p.ListenerName == "SASL_PLAINTEXT" && p.Gauge.ServedMax > maxSASLConnections {
			return fmt.Sprintf("the kernel saw %d served at one instant on SASL_PLAINTEXT, over its limit of %d", p.Gauge.ServedMax, maxSASLConnections)
		}
	}
	return ""
}

// runClients makes total connections, concurrentClients at a time. Once a second it calls onTick with the number
// started so far. It returns the number of clients that the per-IP limit rejected, and the first error of any other
// kind.
func runClients(t *testing.T, total int, onTick func(started int64)) (rejectedCount int64, _ error) {
	t.Helper()
	var (
		started, rejected atomic.Int64
		workers           sync.WaitGroup
		failed            = make(chan error, concurrentClients)
	)
	for worker := range concurrentClients {
		workers.Go(func() {
			for i := started.Add(1); i <= int64(total); i = started.Add(1) {
				switch err := runLimitedClient(t.Context(), worker, i); {
				case err == nil:
				case usesSharedIP(i) && isRejection(err):
					rejected.Add(1)
				default:
					failed <- fmt.Errorf("connection %d: %w", i, err)
					return
				}
			}
		})
	}
	done := make(chan struct{})
	go func() {
		workers.Wait()
		close(done)
	}()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-done:
			close(failed)
			return rejected.Load(), <-failed
		case <-tick.C:
			onTick(started.Load())
		}
	}
}

// usesSharedIP reports whether the i-th client connects from the address that many clients share. One client in 40
// does.
func usesSharedIP(i int64) bool { return i%40 == 7 }

// isRejection reports whether err means that the broker closed the connection, as it does at the per-IP limit.
func isRejection(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// runLimitedClient makes the i-th connection, from the shared address or from a loopback address that depends on worker
// and i. 5% of the connections use SSL, 5% SASL_SSL and 10% SASL_PLAINTEXT, so that each limit has more clients than
// slots.
func runLimitedClient(ctx context.Context, worker int, i int64) error {
	target, mode := limitsPlain, securityMode{}
	switch {
	case i%20 == 5:
		target, mode = limitsTLS, securityMode{tls: true}
	case i%20 == 16:
		target, mode = limitsSASLTLS, securityMode{tls: true, sasl: true}
	case i%10 == 4:
		target, mode = limitsSASL, securityMode{sasl: true}
	}
	from := net.IPv4(127, 1, byte(worker), byte(1+i%250))
	if usesSharedIP(i) {
		from = net.IPv4(127, 9, 9, 9)
	}
	tcp, err := dialFrom(ctx, from, target)
	if err != nil {
		return err
	}
	defer func() { _ = tcp.Close() }()
	return sendRequests(tcp, mode, i)
}

// findLeftovers checks that the clients have left nothing behind: the broker and the kernel count only admin
// connections, and the broker has at most two descriptors more than before. It returns a description of the first
// problem, or "" if there is none.
func findLeftovers(t *testing.T, adminClient *admin.Client, b *brokerProcess, descriptorsBefore int) string {
	t.Helper()
	rows, err := adminClient.ListClientConnections(t.Context(), admin.ListFilter{})
	if err != nil {
		return err.Error()
	}
	adminConns := len(rows)
	if slices.ContainsFunc(rows, func(r admin.ClientConnection) bool { return r.ListenerName != "INTERNAL" }) {
		return "connections are left"
	}
	counts := describeKernel(t, adminClient)
	switch {
	case int(readMetric(t, limitsMetrics, totalSeries)) != adminConns || readMetric(t, limitsMetrics, sslSeries) != 0:
		return "the broker's counts are wrong"
	case int(counts.Group.Established) != adminConns || int(counts.Group.Served) != adminConns:
		return "the kernel has more"
	case b.countDescriptors(t) > descriptorsBefore+2:
		return "files are left"
	}
	return ""
}

// fillAllSlots connects one client for each slot that the admin connections leave free, and keeps them all open. If the
// broker has leaked a slot, one client is never served and the test fails.
func fillAllSlots(t *testing.T, adminConns int) {
	t.Helper()
	var conns []net.Conn
	defer func() {
		for _, c := range conns {
			_ = c.Close()
		}
	}()
	fill := func(target string, n int, wrap func(net.Conn) net.Conn) {
		for i := range n {
			tcp, err := dialFrom(t.Context(), net.IPv4(127, 2, 0, byte(1+i)), target)
			if err != nil {
				t.Fatal(err)
			}
			conns = append(conns, tcp)
			if err = tcp.SetDeadline(time.Now().Add(time.Minute)); err != nil {
				t.Fatal(err)
			}
			if err = roundTrip(wrap(tcp), apiVersionsRequest()); err != nil {
				t.Fatalf("client %d of %d at %s: %v: a slot is missing", i+1, n, target, err)
			}
		}
	}
	plaintext := func(c net.Conn) net.Conn { return c }
	overTLS := func(c net.Conn) net.Conn { return tls.Client(c, &tls.Config{InsecureSkipVerify: true}) }
	fill(limitsTLS, maxTLSConnections, overTLS)
	fill(limitsSASL, maxSASLConnections, plaintext)
	fill(limitsPlain, maxConnections-maxTLSConnections-maxSASLConnections-adminConns, plaintext)
}
