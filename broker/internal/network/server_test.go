package network

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestConnReportsItsAddressesAndCounters(t *testing.T) {
	handler := &echoHandler{}
	s := startServer(t, handler, Listener{Protocol: Plaintext, Threads: 2})
	begin := time.Now()
	for i := range 4 {
		conn := s.dial(t)
		roundTrip(t, conn, []byte("hello"))
		local := conn.LocalAddr().(*net.TCPAddr).AddrPort()
		id := fmt.Sprintf("127.0.0.1:%d-127.0.0.1:%d-%d-%d", s.addr.Port(), local.Port(), i%2, i/2)
		c := s.Connection(id)
		if c == nil {
			t.Fatalf("Connection(%q) = nil", id)
		}
		if c.ID() != id || c.Remote() != local || c.Local() != s.addr {
			t.Errorf("connection %v %v %v, want %v %v %v", c.ID(), c.Remote(), c.Local(), id, local, s.addr)
		}
		if since := c.Since(); since.Before(begin.Add(-time.Millisecond)) || since.After(time.Now()) {
			t.Errorf("Since() = %v, want between %v and now", since, begin)
		}
		if last := c.LastActive(); last.Before(c.Since().Add(-time.Millisecond)) || last.After(time.Now()) {
			t.Errorf("LastActive() = %v, want between Since() and now", last)
		}
		// The client may get the response before the loop has counted its bytes.
		testenv.Eventually(t, "9 bytes each way", func() bool { return c.BytesIn() == 9 && c.BytesOut() == 9 })
		if c.Identity() == nil || c.TLS() != nil || c.Listener().Name != "PLAINTEXT" {
			t.Errorf("identity %v, TLS %v, listener %v", c.Identity(), c.TLS(), c.Listener())
		}
	}
	for _, id := range []string{"", "a-b", "127.0.0.1:1-127.0.0.1:2-0-0", "x-y-0-0", "1-2-3-4-5"} {
		if c := s.Connection(id); c != nil {
			t.Errorf("Connection(%q) = %v, want nil", id, c.ID())
		}
	}
}

func skipWithoutIPv6(t *testing.T) {
	t.Helper()
	probe, noIPv6 := net.Listen("tcp6", "[::1]:0")
	if noIPv6 != nil {
		t.Skipf("this machine has no IPv6 loopback: %v", noIPv6)
	}
	_ = probe.Close()
}

func TestDualStackTakesBothFamiliesAndShowsIPv4AsIPv4(t *testing.T) {
	skipWithoutIPv6(t)
	s := startServer(t, &echoHandler{}, Listener{Protocol: Plaintext, Host: "*"})
	for network, host := range map[string]string{"tcp4": "127.0.0.1", "tcp6": "::1"} {
		conn, err := net.Dial(network, net.JoinHostPort(host, strconv.Itoa(int(s.addr.Port()))))
		if err != nil {
			t.Fatalf("dial %s: %v", host, err)
		}
		roundTrip(t, conn, []byte("x"))
		want := conn.LocalAddr().(*net.TCPAddr).AddrPort()
		want = netip.AddrPortFrom(want.Addr().Unmap(), want.Port())
		found := false
		for c := range s.Connections() {
			found = found || c.Remote() == want && c.Local().Addr() == netip.MustParseAddr(host)
		}
		if !found {
			t.Errorf("no connection from %v to %v is listed", want, host)
		}
		_ = conn.Close()
		s.wantEstablished(t, 0)
	}
}

// reserveInBothFamilies is [testenv.FreePort] for all addresses. The kernel may give a port that is taken in only one
// family to another program, which would then answer in the other.
func reserveInBothFamilies(t *testing.T) int {
	t.Helper()
	socket, err := syscall.Socket(syscall.AF_INET6, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(socket) })
	err = errors.Join(
		syscall.SetsockoptInt(socket, syscall.IPPROTO_IPV6, syscall.IPV6_V6ONLY, 0),
		syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
		syscall.Bind(socket, &syscall.SockaddrInet6{}))
	bound, errName := syscall.Getsockname(socket)
	if err != nil || errName != nil {
		t.Fatal(err, errName)
	}
	return bound.(*syscall.SockaddrInet6).Port
}

func TestAListenerServesTheFamiliesThatAJVMWould(t *testing.T) {
	skipWithoutIPv6(t)
	for _, c := range []struct {
		host     string
		ipv4Only bool
		want     []string
	}{
		{"0.0.0.0", false, []string{"127.0.0.1", "::1"}},
		{"::", false, []string{"127.0.0.1", "::1"}},
		{"0.0.0.0", true, []string{"127.0.0.1"}},
		{"*", true, []string{"127.0.0.1"}},
		{"127.0.0.1", false, []string{"127.0.0.1"}},
		{"::1", false, []string{"::1"}},
	} {
		port := reserveInBothFamilies(t)
		s := startServer(t, &echoHandler{}, Listener{Protocol: Plaintext, Host: c.host, Port: port, IPv4Only: c.ipv4Only})
		var reached []string
		for _, address := range []string{"127.0.0.1", "::1"} {
			if conn, err := net.Dial("tcp", net.JoinHostPort(address, strconv.Itoa(int(s.addr.Port())))); err == nil {
				roundTrip(t, conn, []byte("x"))
				_ = conn.Close()
				reached = append(reached, address)
			}
		}
		if !slices.Equal(reached, c.want) {
			t.Errorf("a listener on %s (IPv4 only: %t) is reached at %v, want %v", c.host, c.ipv4Only, reached, c.want)
		}
	}
}

func TestAnIPv6HostIsRefusedWithoutIPv6(t *testing.T) {
	for _, host := range []string{"::", "::1"} {
		if addr, err := New(Options{Handler: &echoHandler{}}).Listen(Listener{Name: "A", Host: host, IPv4Only: true}); err == nil {
			t.Errorf("Listen(%s) = %v, want an error", host, addr)
		}
	}
}

func TestLoopsAreNumberedAcrossAllListeners(t *testing.T) {
	s := New(Options{Handler: &echoHandler{}})
	var last netip.AddrPort
	for _, name := range []string{"A", "B"} {
		var err error
		if last, err = s.Listen(Listener{Name: name, Host: "127.0.0.1", Threads: 2}); err != nil {
			t.Fatal(err)
		}
	}
	s.Start()
	defer func() { _ = s.Shutdown(t.Context()) }()
	for _, want := range []string{"-2-0", "-3-0", "-2-1"} {
		conn, err := net.Dial("tcp", last.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		roundTrip(t, conn, []byte("x"))
		found := false
		for c := range s.Connections() {
			found = found || strings.HasSuffix(c.ID(), want)
		}
		if !found {
			t.Errorf("no connection ends in %q", want)
		}
	}
}

func TestMutualTLSKeepsTheClientsNameAndDropsItsCertificate(t *testing.T) {
	keys := newPKI(t)
	var subject atomic.Value
	handler := &echoHandler{onOpen: func(_ *Conn, state *tls.ConnectionState) {
		subject.Store(state.PeerCertificates[0].Subject.CommonName)
	}}
	l := keys.tlsListener(func(c *tls.Config) { c.ClientAuth = tls.RequireAndVerifyClientCert })
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			s := startServer(t, handler, l)
			config := keys.clientConfig()
			config.MaxVersion = version
			config.Certificates = []tls.Certificate{keys.client}
			roundTrip(t, s.dialTLS(t, config), []byte("x"))
			if got := subject.Load(); got != "alice" {
				t.Errorf("handler saw %v, want alice", got)
			}
			c := s.firstConn()
			info := c.TLS()
			if info.Subject != `CN=alice,O=Acme\, Inc.` || info.Serial != "4711" || info.NotAfter.Before(time.Now()) {
				t.Errorf("TLS() = %+v, want alice's certificate", info)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if certs := c.session.tls.ConnectionState().PeerCertificates; certs != nil {
				t.Errorf("the connection keeps %d certificates", len(certs))
			}
		})
	}
	t.Run("without a certificate", func(t *testing.T) {
		s := startServer(t, &echoHandler{}, l)
		conn := tls.Client(s.dial(t), keys.clientConfig())
		if _, err := conn.Write(framed([]byte("x"))); err == nil {
			_, err = conn.Read(make([]byte, 1))
			if err == nil || !strings.Contains(err.Error(), "certificate required") {
				t.Errorf("client read %v, want the alert", err)
			}
		}
		s.wantClosed(t, ReasonTLSFailed, 1)
		if got := s.counts().HandshakeFailures; got != 1 {
			t.Errorf("handshake failures = %d, want 1", got)
		}
	})
	t.Run("with one of another authority", func(t *testing.T) {
		s := startServer(t, &echoHandler{}, l)
		config := keys.clientConfig()
		config.Certificates = []tls.Certificate{newPKI(t).client}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &config.Certificates[0], nil
		}
		conn := tls.Client(s.dial(t), config)
		_, _ = conn.Write(framed([]byte("x")))
		_, _ = io.ReadAll(conn)
		s.wantClosed(t, ReasonTLSFailed, 1)
	})
}

func TestResumedSessionsWork(t *testing.T) {
	keys := newPKI(t)
	s := startServer(t, &echoHandler{}, keys.tlsListener())
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		config := keys.clientConfig()
		config.MaxVersion = version
		config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		for i := range 3 {
			conn := s.dialTLS(t, config)
			roundTrip(t, conn, []byte("x"))
			if got := conn.ConnectionState().DidResume; got != (i > 0) {
				t.Errorf("%s connection %d resumed = %t", tls.VersionName(version), i, got)
			}
			_ = conn.Close()
		}
	}
}

func TestReplyThenCloseWaitsAndReadsNothingMeanwhile(t *testing.T) {
	const delay = 100 * time.Millisecond
	var frames atomic.Int64
	handler := &echoHandler{onFrame: func(c *Conn, frame []byte) {
		if string(frame) == "acks=0" {
			c.ReplyThenClose(nil, 0, ReasonAcksZeroFailed)
			return
		}
		frames.Add(1)
		c.ReplyThenClose(framed([]byte("refused")), delay, ReasonAuthenticationFailed)
	}}
	s := startServer(t, handler, Listener{Protocol: SASLPlaintext})
	conn := s.dial(t)
	begin := time.Now()
	send(t, conn, append(framed([]byte("one")), framed([]byte("two"))...))
	wantFrame(t, conn, []byte("refused"))
	if took := time.Since(begin); took < delay {
		t.Errorf("answered after %v, want %v", took, delay)
	}
	wantEnd(t, conn, "")
	s.wantClosed(t, ReasonAuthenticationFailed, 1)
	if got := frames.Load(); got != 1 {
		t.Errorf("%d frames were handed over, want 1", got)
	}

	conn = s.dial(t)
	send(t, conn, framed([]byte("acks=0")))
	wantEnd(t, conn, "")
	s.wantClosed(t, ReasonAcksZeroFailed, 1)
}

func TestNoReplyGoesOnToTheNextFrame(t *testing.T) {
	s := startServer(t, &echoHandler{onFrame: func(c *Conn, frame []byte) {
		if frame[0] == 'q' {
			c.NoReply()
			return
		}
		c.Reply(framed(frame))
	}}, Listener{Protocol: Plaintext})
	conn := s.dial(t)
	send(t, conn, append(framed([]byte("quiet")), framed([]byte("loud"))...))
	wantFrame(t, conn, []byte("loud"))
}

func TestRepliesAfterCloseAndDuplicateRepliesAreIgnored(t *testing.T) {
	taken := make(chan *Conn, 1)
	s := startServer(t, &echoHandler{onFrame: func(c *Conn, frame []byte) {
		if string(frame) == "twice" {
			c.Reply(framed(frame))
			c.Reply(framed([]byte("once too often")))
			return
		}
		taken <- c
	}}, Listener{Protocol: Plaintext})
	conn := s.dial(t)
	send(t, conn, framed([]byte("twice")))
	wantFrame(t, conn, []byte("twice"))
	send(t, conn, framed([]byte("killed")))
	c := <-taken
	c.Close(ReasonKilled)
	c.Close(ReasonIdle)
	wantEnd(t, conn, "")
	s.wantClosed(t, ReasonKilled, 1)
	c.Reply(framed([]byte("late")))
	c.ReplyThenClose(nil, 0, ReasonIdle)
	c.NoReply()
}

func TestCloseFromAnyGoroutineDuringTraffic(t *testing.T) {
	keys := newPKI(t)
	for _, l := range []Listener{{Protocol: Plaintext}, keys.tlsListener()} {
		t.Run(l.Protocol.String(), func(t *testing.T) {
			// The per-connection count needs no lock, because Open, Frame and Closed run sequentially.
			handler := &echoHandler{
				onOpen: func(c *Conn, _ *tls.ConnectionState) { c.SetState(new(int)) },
				onFrame: func(c *Conn, frame []byte) {
					*c.State().(*int)++
					go c.Reply(framed(frame))
				},
				onClosed: func(c *Conn, _ Reason) { *c.State().(*int) = -1 },
			}
			s := startServer(t, handler, l)
			var wg sync.WaitGroup
			stop := make(chan struct{})
			for range 8 {
				wg.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
						}
						var conn net.Conn = s.dial(t)
						if l.Protocol.TLS() {
							conn = tls.Client(conn, keys.clientConfig())
						}
						for range 50 {
							if _, err := conn.Write(framed(make([]byte, 1000))); err != nil {
								break
							}
							if _, err := io.ReadFull(conn, make([]byte, 1004)); err != nil {
								break
							}
						}
						_ = conn.Close()
					}
				})
			}
			for killed := 0; killed < 200; {
				for c := range s.Connections() {
					if killed%3 == 0 {
						_ = c.ID()
					}
					c.Close(ReasonKilled)
					killed++
				}
				runtime.Gosched()
			}
			close(stop)
			wg.Wait()
			s.wantEstablished(t, 0)
		})
	}
}

func TestShutdownEndsConnectionsInEveryState(t *testing.T) {
	keys := newPKI(t)
	hello := clientHello(t, keys.clientConfig())
	s := startServer(t, &echoHandler{onFrame: func(*Conn, []byte) {}}, keys.tlsListener())
	s.dial(t) // a client that sends nothing
	// a client that has sent part of its ClientHello
	send(t, s.dial(t), hello[:100])
	send(t, s.dial(t), hello)                                                // a client in the middle of its handshake
	send(t, s.dialTLS(t, keys.clientConfig()), framed([]byte("unanswered"))) // a client with a request in flight
	s.dialTLS(t, keys.clientConfig())                                        // an idle client
	s.wantEstablished(t, 5)
	testenv.Eventually(t, "two handshakes", func() bool { return s.counts().Handshakes == 2 })
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.wantClosed(t, ReasonShutdown, 5)
	if _, err := s.Listen(Listener{}); err == nil {
		t.Error("Listen after Shutdown = nil, want an error")
	}
}

func TestAServerThatWasNeverStartedLeavesNothing(t *testing.T) {
	before := countOpenDescriptors(t)
	s := New(Options{Handler: &echoHandler{}})
	addr, err := s.Listen(Listener{Host: "127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Listen(Listener{Host: "127.0.0.1", Port: int(addr.Port())}); err == nil {
		t.Error("second Listen on a port = nil, want an error")
	}
	refused := errors.New("no counter")
	s.options.BeforeListen = func(netip.AddrPort) error { return refused }
	if _, err := s.Listen(Listener{Host: "127.0.0.1"}); !errors.Is(err, refused) {
		t.Errorf("Listen = %v, want what BeforeListen gave", err)
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if after := countOpenDescriptors(t); after != before {
		t.Errorf("%d files are open, %d were before", after, before)
	}
}

func TestTLSWorksWithoutTheFieldsThatIdleConnectionsDrop(t *testing.T) {
	keys := newPKI(t)
	s := startServer(t, &echoHandler{}, keys.tlsListener(), func(o *Options) { o.renamedTLSFields = true })
	var conns []*tls.Conn
	for range 10 {
		conns = append(conns, s.dialTLS(t, keys.clientConfig()))
	}
	for i := range 5 {
		for _, conn := range conns {
			roundTrip(t, conn, make([]byte, 1+i*20_000))
		}
	}
}

func TestAnIdleConnectionHoldsNoBufferAndNoGoroutine(t *testing.T) {
	keys := newPKI(t)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			s := startServer(t, &echoHandler{}, keys.tlsListener())
			config := keys.clientConfig()
			config.MaxVersion = version
			before := runtime.NumGoroutine()
			for range 20 {
				roundTrip(t, s.dialTLS(t, config), make([]byte, 16<<10))
			}
			if after := runtime.NumGoroutine(); after > before+2 {
				t.Errorf("20 idle connections hold %d goroutines", after-before)
			}
			for c := range s.Connections() {
				testenv.Eventually(t, "the connection to be idle", func() bool { return c.runState.Load() == runIdle })
				c.mu.Lock()
				kept := s.tlsFields.Buffered(c.session.tls)
				if c.in != nil || c.out != nil || c.session.buffered != nil || c.session.output.cipher != nil || kept > 0 {
					t.Errorf("idle connection holds in=%v out=%v held=%v, and %d bytes in crypto/tls", c.in, c.out, c.session.buffered, kept)
				}
				c.mu.Unlock()
			}
		})
	}
}
