package sockacct

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

var (
	clientHello = []byte{0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03}
	apiVersions = []byte{0, 0, 0, 20, 0, 18, 0, 3, 0, 0, 0, 1, 0, 4, 't', 'e', 's', 't', 0, 0}
)

// firstBytesCase describes how a client connects and sends its first bytes, and the expected verdict.
type firstBytesCase struct {
	name string
	want Verdict
	// server, if not nil, is called with the server's end of the connection. If it is nil, the connection is not
	// accepted.
	server  func(*net.TCPConn)
	connect func(t *testing.T, fd int, to netip.AddrPort)         // replaces the ordinary connect, if not nil
	send    func(t *testing.T, ns *namespace, fd int, c *Counter) // if not nil, called after connecting
}

// sendParts returns a send function for a [firstBytesCase] that writes each part with a separate system call.
func sendParts(parts ...[]byte) func(*testing.T, *namespace, int, *Counter) {
	return func(t *testing.T, _ *namespace, fd int, _ *Counter) {
		t.Helper()
		for _, p := range parts {
			write(t, fd, p)
		}
	}
}

func splitIntoBytes(b []byte) [][]byte {
	var parts [][]byte
	for i := range b {
		parts = append(parts, b[i:i+1])
	}
	return parts
}

// connectWithDeferredACK connects, but delays the handshake's final ACK until the client has data to send with it.
func connectWithDeferredACK(t *testing.T, fd int, to netip.AddrPort) {
	t.Helper()
	const deferSeconds = 5
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, deferSeconds); err != nil {
		t.Fatal(err)
	}
	if err := connectFD(fd, to); err != nil {
		t.Fatal(err)
	}
}

func fastOpen(first []byte) func(*testing.T, int, netip.AddrPort) {
	return func(t *testing.T, fd int, to netip.AddrPort) {
		t.Helper()
		if err := unix.Sendto(fd, first, unix.MSG_FASTOPEN, sockaddr(to)); err != nil {
			t.Fatal(err)
		}
	}
}

// firstBytesCases returns the cases for TLS detection. The byte literals are the start of a TLS record: the content
// type, two bytes of version, two bytes of length, and the handshake type.
func firstBytesCases() []firstBytesCase {
	return []firstBytesCase{
		{name: "says nothing", want: Undecided},
		{name: "whole hello", want: TLS, send: sendParts(clientHello)},
		{name: "hello byte by byte", want: TLS, send: sendParts(splitIntoBytes(clientHello)...)},
		{name: "hello in two after five bytes", want: TLS, send: sendParts(clientHello[:5], clientHello[5:])},
		{name: "five bytes of a hello", want: Undecided, send: sendParts(clientHello[:5])},
		{name: "Kafka request", want: Plaintext, send: sendParts(apiVersions)},
		{name: "Kafka request byte by byte", want: Plaintext, send: sendParts(splitIntoBytes(apiVersions)...)},
		{name: "handshake record without a hello", want: Plaintext, send: sendParts([]byte{0x16, 3, 1, 0, 5, 2})},
		{name: "alert record", want: Plaintext, send: sendParts([]byte{0x15, 3, 1, 0, 2, 1})},
		{name: "version of the future", want: Plaintext, send: sendParts([]byte{0x16, 3, 5, 0, 5, 1})},
		{name: "record too long", want: Plaintext, send: sendParts([]byte{0x16, 3, 3, 0x41, 0, 1})},
		{name: "HTTP", want: Plaintext, send: sendParts([]byte("GET / HTTP/1.1\r\n\r\n"))},
		{name: "hello ends the handshake", want: TLS, connect: connectWithDeferredACK, send: sendParts(clientHello)},
		{name: "part of a hello ends the handshake", want: TLS, connect: connectWithDeferredACK, send: sendParts(clientHello[:2], clientHello[2:])},
		{name: "Kafka request ends the handshake", want: Plaintext, connect: connectWithDeferredACK, send: sendParts(apiVersions)},
		{name: "hello in the SYN", want: TLS, connect: fastOpen(clientHello)},
		{name: "part of a hello in the SYN", want: TLS, connect: fastOpen(clientHello[:3]), send: sendParts(clientHello[3:])},
		{name: "Kafka request in the SYN", want: Plaintext, connect: fastOpen(apiVersions)},
		{
			name: "server speaks first", want: TLS,
			server: func(c *net.TCPConn) { _, _ = c.Write([]byte("welcome")) },
			send: func(t *testing.T, _ *namespace, fd int, _ *Counter) {
				t.Helper()
				if _, err := unix.Read(fd, make([]byte, 7)); err != nil {
					t.Fatal(err)
				}
				write(t, fd, clientHello)
			},
		},
	}
}

func TestTLSIsDetectedFromTheFirstBytes(t *testing.T) {
	for _, family := range []struct {
		name, listen string
		to           func(uint16) netip.AddrPort
	}{
		{"v4", "127.0.0.1:0", loopback},
		{"v6", "[::1]:0", loopback6},
		{"v4 on a dual-stack socket", "[::]:0", loopback},
		{"v6 on a dual-stack socket", "[::]:0", loopback6},
	} {
		t.Run(family.name, func(t *testing.T) {
			c, ns := loadCounter(t, Options{}), newNamespace(t)
			// 519 (0x207) enables TCP Fast Open for clients and servers, and allows data in the SYN without a cookie.
			ns.setSysctl(t, "ipv4/tcp_fastopen", "519")
			for _, tc := range firstBytesCases() {
				t.Run(tc.name, func(t *testing.T) { tc.run(t, c, ns, family.listen, family.to) })
			}
			expectNothingLost(t, c)
		})
	}
}

// run listens on listenAddress, and connects and sends as the case describes. It then waits until the connection is
// counted with the expected verdict. If the case has a server function, the connection must also count as served.
func (tc *firstBytesCase) run(t *testing.T, c *Counter, ns *namespace, listenAddress string, targetForPort func(uint16) netip.AddrPort) {
	t.Helper()
	l, port := ns.listen(t, listenAddress)
	if raw, err := l.SyscallConn(); err == nil {
		// Enable TCP Fast Open, for the cases that send data in the SYN.
		const fastOpenQueueLength = 16
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_FASTOPEN, fastOpenQueueLength)
		})
	}
	const noGroup = 0
	watch(t, c, ns, port, noGroup)
	fd, err := ns.socket(targetForPort(port))
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1); err != nil {
		t.Fatal(err)
	}
	if tc.connect != nil {
		tc.connect(t, fd, targetForPort(port))
	} else if err := connectFD(fd, targetForPort(port)); err != nil {
		t.Fatal(err)
	}
	if tc.server != nil {
		conn, err := l.AcceptTCP()
		if err != nil {
			t.Fatal(err)
		}
		defer closeQuietly(conn)
		tc.server(conn)
	}
	if tc.send != nil {
		tc.send(t, ns, fd, c)
	}
	waitForCounts(t, c, ns, port, "one connection, "+tc.want.String(), func(p Port) bool {
		countByVerdict := map[Verdict]int64{Undecided: p.Undecided, TLS: p.TLS, Plaintext: p.Plaintext, Unknown: p.Unknown}
		if p.Established != 1 || countByVerdict[tc.want] != 1 {
			return false
		}
		return tc.server == nil || (p.Gauge.Served == 1 && p.Gauge.ServedTLS == 1)
	})
	closeFD(fd)
	closeQuietly(l)
}

// expectedVerdict is the reference implementation of the TLS detection in hello.h. It compares the first six bytes of b
// with the start of a TLS ClientHello.
func expectedVerdict(b []byte) Verdict {
	for i, matchesHello := range []func(byte) bool{
		func(b byte) bool { return b == 0x16 }, // content type: handshake
		func(b byte) bool { return b == 3 },    // major version
		func(b byte) bool { return b <= 4 },    // minor version
		func(b byte) bool { return b <= 0x40 }, // record length, high byte
		func(byte) bool { return true },        // record length, low byte
		func(b byte) bool { return b == 1 },    // handshake type: ClientHello
	} {
		switch {
		case i == len(b):
			return Undecided
		case !matchesHello(b[i]):
			return Plaintext
		}
	}
	return TLS
}

func TestVerdictDoesNotDependOnSegmentBoundaries(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	_, port := ns.listen(t, "[::]:0")
	watch(t, c, ns, port, 0)
	rnd := rand.New(rand.NewPCG(7, 9))
	almost := [][]byte{{0x16, 0x16, 0x16, 0x15}, {3, 3, 3, 2}, {1, 3, 4, 5}, {0, 2, 0x40, 0x41}, {0, 1, 2, 255}, {1, 1, 1, 0}, {0}, {1}}
	want := map[Verdict]int64{}
	const clients = 400
	for i := range clients {
		b := make([]byte, rnd.IntN(len(almost)+1))
		for j := range b {
			b[j] = almost[j][rnd.IntN(len(almost[j]))]
		}
		want[expectedVerdict(b)]++
		to := loopback(port)
		if i%2 == 0 {
			to = loopback6(port)
		}
		fd := ns.mustConnect(t, to)
		t.Cleanup(func() { closeFD(fd) })
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1); err != nil {
			t.Fatal(err)
		}
		for len(b) > 0 {
			n := 1 + rnd.IntN(len(b))
			write(t, fd, b[:n])
			b = b[n:]
		}
	}
	waitForCounts(t, c, ns, port, fmt.Sprintf("verdicts of the rule: %v", want), func(p Port) bool {
		return p.Established == clients && p.TLS == want[TLS] && p.Plaintext == want[Plaintext] && p.Undecided == want[Undecided]
	})
	expectNothingLost(t, c)
}

func TestServerThatDefersAcceptIsCountedWithItsVerdict(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	raw, err := l.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, 5) })
	if err != nil {
		t.Fatal(err)
	}
	watch(t, c, ns, port, 0)
	fd := ns.mustConnect(t, loopback(port))
	if p := readCounts(t, c, ns, port); p.Established != 0 {
		t.Errorf("established = %d before any data, want 0: the kernel has no socket yet", p.Established)
	}
	write(t, fd, clientHello)
	waitForCounts(t, c, ns, port, "one TLS connection", func(p Port) bool { return p.Established == 1 && p.TLS == 1 })
	closeFD(fd)
}

func TestRealTLSHandshakesAreTLS(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	config := serverConfig(t)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		l, port := ns.listen(t, "127.0.0.1:0")
		watch(t, c, ns, port, 0)
		go func() {
			conn, err := tls.NewListener(l, config).Accept()
			if err == nil {
				_, _ = conn.Read(make([]byte, 1))
				closeQuietly(conn)
			}
		}()
		fd := ns.mustConnect(t, loopback(port))
		file := os.NewFile(uintptr(fd), "client")
		raw, err := net.FileConn(file)
		closeQuietly(file)
		if err != nil {
			t.Fatal(err)
		}
		conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, MinVersion: version, MaxVersion: version})
		if err := conn.Handshake(); err != nil {
			t.Fatalf("%s: %v", tls.VersionName(version), err)
		}
		waitForCounts(t, c, ns, port, tls.VersionName(version)+" is served as TLS", func(p Port) bool {
			return p.TLS == 1 && p.Gauge.ServedTLS == 1
		})
		_, _ = conn.Write([]byte{1})
		closeQuietly(conn)
		waitForZeroCounts(t, c, ns, port)
	}
	expectNothingLost(t, c)
}

func serverConfig(t *testing.T) *tls.Config {
	t.Helper()
	return &tls.Config{Certificates: []tls.Certificate{testenv.Certificate(t, &x509.Certificate{}, nil)}}
}
