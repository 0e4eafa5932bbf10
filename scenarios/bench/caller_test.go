package bench

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	concurrentCalls = 16
	callTimeout     = time.Minute
	largeRequest    = 16 << 10
)

// caller is the client that the benchmarks use for all compared servers. To keep the comparison fair, its connections
// fail unless the server negotiates the expected cipher suite and key exchange group.
type caller struct {
	peer    *peer
	config  *tls.Config // nil for plaintext
	tickets *ticketCounter
}

// ticketCounter is a TLS client session cache that counts the session tickets it receives. If resume is set, new
// connections resume their session with the latest ticket.
type ticketCounter struct {
	resume bool
	latest atomic.Pointer[tls.ClientSessionState]
	count  atomic.Int64
}

func (t *ticketCounter) Get(string) (*tls.ClientSessionState, bool) {
	latest := t.latest.Load()
	return latest, t.resume && latest != nil
}

func (t *ticketCounter) Put(_ string, session *tls.ClientSessionState) {
	t.latest.Store(session)
	t.count.Add(1)
}

// newCaller returns a client for a peer. For a protocol with TLS, the client uses TLS 1.3 with X25519.
func newCaller(p *peer, protocol fleet.Protocol) *caller {
	c := &caller{peer: p, tickets: &ticketCounter{}}
	if protocol.TLS() {
		c.config = &tls.Config{
			InsecureSkipVerify: true, // verify compares the certificate instead, which leaves more CPU time to the server
			MinVersion:         tls.VersionTLS13, CurvePreferences: []tls.CurveID{tls.X25519}, ClientSessionCache: c.tickets,
		}
	}
	return c
}

// open connects, sends one small request and reads the response.
func (c *caller) open() (conn net.Conn, err error) {
	raw, err := net.DialTimeout("tcp", c.peer.addr.String(), callTimeout)
	if err != nil {
		return nil, err
	}
	// Close resets the connection: sockets in TIME_WAIT would use up the ports.
	err = errors.Join(raw.SetDeadline(time.Now().Add(callTimeout)), raw.(*net.TCPConn).SetLinger(0))
	conn = raw
	if err == nil && c.config != nil {
		wantResumed := c.tickets.resume && c.tickets.latest.Load() != nil
		tlsConn := tls.Client(raw, c.config)
		conn = tlsConn
		if err = tlsConn.Handshake(); err == nil {
			err = c.verify(tlsConn.ConnectionState(), wantResumed)
		}
	}
	if err == nil {
		const large = false
		err = c.request(conn, large)
	}
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return conn, nil
}

// verify returns an error unless the handshake used the expected cipher suite, key exchange group and certificate,
// without a retry. wantResumed says whether the session must have been resumed.
func (c *caller) verify(s tls.ConnectionState, wantResumed bool) error {
	wrongAlgorithms := s.CipherSuite != tls.TLS_AES_128_GCM_SHA256 || s.CurveID != c.config.CurvePreferences[0]
	if wrongAlgorithms || s.HelloRetryRequest || s.DidResume != wantResumed {
		return fmt.Errorf("negotiated %s and %v, retried %v, resumed %v; want TLS_AES_128_GCM_SHA256 and %v, no retry, resumed %v",
			tls.CipherSuiteName(s.CipherSuite), s.CurveID, s.HelloRetryRequest, s.DidResume, c.config.CurvePreferences[0], wantResumed)
	}
	if len(s.PeerCertificates) != 1 || testenv.CertificatePEM(s.PeerCertificates[0]) != c.peer.ca {
		return errors.New("the server did not send exactly the benchmark's certificate")
	}
	return nil
}

// openAndClose opens a connection and closes it gracefully. It returns when the server has closed its end.
func (c *caller) openAndClose() error {
	conn, err := c.open()
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		return err
	}
	if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return fmt.Errorf("read after closing = %d bytes, %w, want EOF", n, err)
	}
	return nil
}

// repeat runs call n times, up to concurrentCalls at a time, and fails the benchmark if one returns an error. If c uses
// TLS, each call must open one connection, and repeat checks that the server sent n session tickets.
func (c *caller) repeat(b *testing.B, n int, call func(i int) error) {
	b.Helper()
	ticketsBefore := c.tickets.count.Load()
	group, ctx := errgroup.WithContext(b.Context())
	group.SetLimit(concurrentCalls)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		group.Go(func() error { return call(i) })
	}
	if err := group.Wait(); err != nil {
		b.Fatalf("%s: %v", c.peer.name, err)
	}
	got := c.tickets.count.Load() - ticketsBefore
	usesTLS := c.config != nil
	if usesTLS && got != int64(n) {
		b.Fatalf("%s sent %d session tickets on %d connections, want one each", c.peer.name, got, n)
	}
}

// request makes one round trip. A broker gets an ApiVersions request, or a Metadata request of 16 KB if large is set.
// nginx gets an HTTP GET, or a POST of 16 KB if large is set.
func (c *caller) request(conn net.Conn, large bool) error {
	switch {
	case c.peer.name == nginxName && large:
		body := strings.Repeat("x", largeRequest)
		post := fmt.Sprintf("POST / HTTP/1.1\r\nHost: bench\r\nContent-Length: %d\r\n\r\n%s", largeRequest, body)
		return httpCall(conn, post)
	case c.peer.name == nginxName:
		return httpCall(conn, "GET / HTTP/1.1\r\nHost: bench\r\n\r\n")
	case large:
		return kafkaCall(conn, largeMetadata())
	}
	return kafkaCall(conn, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "bench", ClientSoftwareVersion: "1.0"})
}

// httpCall sends a raw HTTP request and discards the response. It returns an error unless the status is 200 and the
// connection stays open.
func httpCall(conn net.Conn, request string) error {
	if _, err := io.WriteString(conn, request); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK || resp.Close {
		return fmt.Errorf("response = %s, closing %v, want 200 on a connection that stays open", resp.Status, resp.Close)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// kafkaCall sends a Kafka request and discards the response, after checking its correlation ID and, for ApiVersions,
// its error code.
func kafkaCall(conn net.Conn, req kmsg.Request) error {
	const correlationID = 7
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench"))
	if _, err := conn.Write(formatter.AppendRequest(nil, req, correlationID)); err != nil {
		return err
	}
	var head [10]byte // size, correlation ID, and the error code if the request is ApiVersions
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return err
	}
	hasErrorCode := req.Key() == kmsg.ApiVersions.Int16() && binary.BigEndian.Uint16(head[8:]) != 0
	if binary.BigEndian.Uint32(head[4:]) != correlationID || hasErrorCode {
		return fmt.Errorf("response starts with %x, want correlation ID %d and no error", head, correlationID)
	}
	frameSize := 4 + int64(binary.BigEndian.Uint32(head[:])) // including the 4 bytes of the size itself
	_, err := io.CopyN(io.Discard, conn, frameSize-int64(len(head)))
	return err
}

// largeMetadata returns a Metadata request of about 16 KB, for topics that do not exist.
func largeMetadata() *kmsg.MetadataRequest {
	const nameLength = 249 // the longest topic name, so that the request has few topics and is cheap to serve
	req := &kmsg.MetadataRequest{Version: 9}
	for i := range largeRequest / nameLength {
		name := fmt.Sprintf("%0*d", nameLength, i)
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req
}
