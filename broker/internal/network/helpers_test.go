package network

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// testTimeout is how long a test waits for an expected event.
const testTimeout = 20 * time.Second

// echoHandler answers every frame with the same bytes, and counts opens and closes.
type echoHandler struct {
	opened, closed atomic.Int64
	onOpen         func(*Conn, *tls.ConnectionState)
	onFrame        func(*Conn, []byte) // if set, called instead of echoing the frame
	onAhead        func(*Conn, []byte)
	onClosed       func(*Conn, Reason)

	mu      sync.Mutex
	reasons map[Reason]int
}

func (e *echoHandler) Open(c *Conn, state *tls.ConnectionState) {
	e.opened.Add(1)
	if e.onOpen != nil {
		e.onOpen(c, state)
	}
}

func (e *echoHandler) Frame(c *Conn, frame []byte) {
	if e.onFrame != nil {
		e.onFrame(c, frame)
		return
	}
	c.Reply(framed(frame))
}

func (e *echoHandler) Ahead(c *Conn, frame []byte) {
	if e.onAhead != nil {
		e.onAhead(c, frame)
	}
}

func (e *echoHandler) Closed(c *Conn, reason Reason) {
	if e.onClosed != nil {
		e.onClosed(c, reason)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.reasons == nil {
		e.reasons = map[Reason]int{}
	}
	e.reasons[reason]++
	e.closed.Add(1)
}

// framed returns body with a size prefix.
func framed(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body))), body...)
}

// testServer is a started server, with the address of one of its listeners.
type testServer struct {
	*Server
	handler *echoHandler
	addr    netip.AddrPort
	log     *lockedBuffer
	limits  *quota.Connections // nil if the server has no limits
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// startServer starts a server with the listener l, after applying optionFuncs to the server's options. An empty Host
// means 127.0.0.1, and "*" means all addresses. When the test ends, the server is shut down and checked for leaks.
func startServer(t *testing.T, handler *echoHandler, l Listener, optionFuncs ...func(*Options)) *testServer {
	t.Helper()
	descriptorsBefore := countOpenDescriptors(t)
	ignoreExistingGoroutines := goleak.IgnoreCurrent()
	switch l.Host {
	case "":
		l.Host = "127.0.0.1"
	case "*":
		l.Host = ""
	}
	if l.Name == "" {
		l.Name = l.Protocol.String()
	}
	log := &lockedBuffer{}
	options := Options{Handler: handler, Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	for _, f := range optionFuncs {
		f(&options)
	}
	s := New(options)
	addr, err := s.Listen(l)
	if err != nil {
		t.Fatalf("Listen(%+v) = %v", l, err)
	}
	s.Start()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), testTimeout)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Fatalf("Shutdown() = %v", err)
		}
		if opened, closed := handler.opened.Load(), handler.closed.Load(); opened != closed {
			t.Errorf("handler saw %d opened and %d closed", opened, closed)
		}
		for i := range s.Counts() {
			n := &s.Counts()[i]
			if n.Established != 0 || n.Handshaking != 0 || n.Queued != 0 || n.Held != 0 || n.Throttled != 0 {
				t.Errorf("after shutdown: %+v, want all gauges 0", n)
			}
			if n.Accepted != n.Admitted+n.Refused {
				t.Errorf("accepted %d, but admitted %d and refused %d", n.Accepted, n.Admitted, n.Refused)
			}
		}
		if options.Limits != nil {
			if n := options.Limits.State(); n.Connections != 0 || n.SSL != 0 || n.IPs != 0 {
				t.Errorf("after shutdown %d slots are taken, %d of them by TLS, by %d addresses", n.Connections, n.SSL, n.IPs)
			}
		}
		for c := range s.Connections() {
			t.Errorf("after shutdown the table holds %v", c.ID())
		}
		goleak.VerifyNone(t, ignoreExistingGoroutines)
		testenv.Eventually(t, fmt.Sprintf("open files to return to %d", descriptorsBefore), func() bool { return countOpenDescriptors(t) <= descriptorsBefore })
	})
	return &testServer{Server: s, handler: handler, addr: addr, log: log, limits: options.Limits}
}

// withLimits returns an option that sets the limits c, with rates measured over two one-second samples.
func withLimits(c quota.Config) func(*Options) {
	return func(o *Options) { o.Limits = quota.New(quota.Window{Samples: 2, Size: time.Second}, c) }
}

// wantSlots waits until the given total number of slots is in use, with the given number of them belonging to TLS
// connections.
func (s *testServer) wantSlots(t *testing.T, total, ssl int) {
	t.Helper()
	testenv.Eventually(t, fmt.Sprintf("%d slots to be taken, %d of them by TLS; there are %+v", total, ssl, s.limits.State()), func() bool {
		state := s.limits.State()
		return state.Connections == total && state.SSL == ssl
	})
}

// wantBlockedAcceptor waits until the acceptor of the listener at this index holds a connection that waits for a limit.
// Held alone is also 1 while the acceptor admits a connection without waiting.
func (s *testServer) wantBlockedAcceptor(t *testing.T, index int) {
	t.Helper()
	name := s.Counts()[index].Listener.Name
	isWaiting := func(l quota.ListenerState) bool { return l.Name == name && l.Waiting != nil }
	testenv.Eventually(t, "the acceptor to wait for a limit", func() bool {
		return slices.ContainsFunc(s.limits.State().Listeners, isWaiting) && s.Counts()[index].Held == 1
	})
}

// counts returns the counters of the server's first listener.
func (s *testServer) counts() ListenerCounts { return s.Counts()[0] }

// firstConn returns the first connection in the table, or nil if it is empty.
func (s *testServer) firstConn() *Conn {
	for c := range s.Connections() {
		return c
	}
	return nil
}

// wantClosed waits until n connections have ended for reason.
func (s *testServer) wantClosed(t *testing.T, reason Reason, n uint64) {
	t.Helper()
	testenv.Eventually(t, fmt.Sprintf("%d connections closed for %v", n, reason), func() bool { return s.counts().Closed[reason] >= n })
	if got := s.counts().Closed[reason]; got != n {
		t.Errorf("closed for %v = %d, want %d", reason, got, n)
	}
}

// wantEstablished waits until n connections are registered.
func (s *testServer) wantEstablished(t *testing.T, n int64) {
	t.Helper()
	testenv.Eventually(t, fmt.Sprintf("%d connections established", n), func() bool { return s.counts().Established == n })
}

func countOpenDescriptors(t *testing.T) int {
	t.Helper()
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(entries)
}

// dial connects to the server, and sets a deadline of testTimeout.
func (s *testServer) dial(t *testing.T) *net.TCPConn {
	t.Helper()
	conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(s.addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// send writes p to conn, and fails the test on an error.
func send(t *testing.T, conn io.Writer, p []byte) {
	t.Helper()
	if _, err := conn.Write(p); err != nil {
		t.Fatalf("write: %v", err)
	}
}

// roundTrip sends body as a frame, and checks that it is echoed.
func roundTrip(t *testing.T, conn io.ReadWriter, body []byte) {
	t.Helper()
	if c, ok := conn.(net.Conn); ok { // earlier steps may have used up the deadline that dial set
		_ = c.SetDeadline(time.Now().Add(testTimeout))
	}
	send(t, conn, framed(body))
	wantFrame(t, conn, body)
}

// wantFrame reads one frame and checks that it holds body.
func wantFrame(t *testing.T, conn io.Reader, body []byte) {
	t.Helper()
	got := make([]byte, 4+len(body))
	if _, err := io.ReadFull(conn, got); err != nil {
		t.Fatalf("read response of %d bytes: %v", len(body), err)
	}
	if !bytes.Equal(got, framed(body)) {
		t.Fatalf("response of %d bytes differs from the request", len(body))
	}
}

// wantEnd reads until the connection ends, and checks that exactly wantBytes arrived before the end.
func wantEnd(t *testing.T, conn io.Reader, wantBytes string) {
	t.Helper()
	got, err := io.ReadAll(conn)
	if isTimeout(err) {
		t.Fatalf("connection is still open after %v", testTimeout)
	}
	if string(got) != wantBytes {
		t.Fatalf("read %q before the end, want %q", got, wantBytes)
	}
}

func isTimeout(err error) bool {
	var netErr net.Error
	return errors.As(err, &netErr) && netErr.Timeout()
}

// pki holds a test CA, a server certificate and a client certificate.
type pki struct {
	pool           *x509.CertPool
	server, client tls.Certificate
}

func newPKI(tb testing.TB) *pki {
	tb.Helper()
	p, err := makePKI()
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func makePKI() (*pki, error) {
	ca, err := testenv.IssueCertificate(testenv.CATemplate("ca"), nil, nil)
	if err != nil {
		return nil, err
	}
	p := &pki{pool: x509.NewCertPool()}
	p.pool.AddCert(ca.Leaf)
	for _, leaf := range []struct {
		into   *tls.Certificate
		serial int64
		name   *pkix.Name
	}{
		{&p.server, 2, &pkix.Name{CommonName: "broker.test"}},
		{&p.client, 4711, &pkix.Name{CommonName: "alice", Organization: []string{"Acme, Inc."}}},
	} {
		template := &x509.Certificate{
			SerialNumber: big.NewInt(leaf.serial), Subject: *leaf.name, NotAfter: time.Now().Add(time.Hour).Truncate(time.Second),
			DNSNames: []string{"broker.test"}, KeyUsage: x509.KeyUsageDigitalSignature,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		}
		if *leaf.into, err = testenv.IssueCertificate(template, &ca, nil); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *pki) serverConfig() *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{p.server}, ClientCAs: p.pool, MinVersion: tls.VersionTLS12}
}

func (p *pki) clientConfig() *tls.Config {
	return &tls.Config{RootCAs: p.pool, ServerName: "broker.test", CurvePreferences: []tls.CurveID{tls.X25519}}
}

// tlsListener returns a TLS listener with the server's TLS config, after applying the given functions to that config.
func (p *pki) tlsListener(change ...func(*tls.Config)) Listener {
	config := p.serverConfig()
	for _, f := range change {
		f(config)
	}
	return Listener{Protocol: SSL, TLS: func() *tls.Config { return config }}
}

// dialTLS connects and runs the handshake.
func (s *testServer) dialTLS(t *testing.T, config *tls.Config) *tls.Conn {
	t.Helper()
	conn := tls.Client(s.dial(t), config)
	if err := conn.HandshakeContext(t.Context()); err != nil {
		t.Fatalf("handshake: %v", err)
	}
	return conn
}

func noLimits() quota.Config {
	return quota.Config{
		MaxConnections: quota.Unlimited, MaxSSLConnections: quota.Unlimited, MaxPerIP: quota.Unlimited, CreationRate: quota.Unlimited,
	}
}
