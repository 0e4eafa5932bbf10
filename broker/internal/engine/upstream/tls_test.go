package upstream

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// connectTLS connects to address with a TLS config, as a Cluster does.
func connectTLS(t *testing.T, config *tls.Config, address string) (*wireConn, error) {
	t.Helper()
	cluster := &Cluster{config: &Config{TLS: config}, dialSlots: make(chan struct{}, 1)}
	return cluster.connect(t.Context(), address)
}

func TestTLSErrorsDistinguishAPlaintextListenerFromAnUnknownCA(t *testing.T) {
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = plain.Close() })
	go func() { // act as a server that closes the connection instead of speaking TLS
		for {
			c, acceptErr := plain.Accept()
			if acceptErr != nil {
				return
			}
			_, _ = c.Read(make([]byte, 1))
			_ = c.Close()
		}
	}()
	untrustedServer := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(untrustedServer.Close)
	for want, address := range map[string]string{
		"does that listener use it?":                   plain.Addr().String(),
		"add its CA to engine.ssl.truststore.location": untrustedServer.Listener.Addr().String(),
	} {
		_, err := connectTLS(t, &tls.Config{ServerName: "example.com"}, address)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("dial = %v, want %q", err, want)
		}
	}
}

// dialTLSEchoServer returns a TLS connection to a server that reads each frame completely and sends it back in writes
// of chunkSize bytes.
func dialTLSEchoServer(t *testing.T, version uint16, chunkSize int) *wireConn {
	t.Helper()
	certSource := httptest.NewTLSServer(nil) // this server is started only to get a certificate that is valid for 127.0.0.1
	certSource.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certSource.TLS.Certificates, MaxVersion: version})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		serverConn, acceptErr := l.Accept()
		if acceptErr != nil {
			return
		}
		defer serverConn.Close()
		for c := newWireConn(serverConn, ""); ; {
			body, readErr := c.readResponse()
			if readErr != nil {
				return
			}
			frame := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
			frame = append(frame, body...)
			for part := range slices.Chunk(frame, chunkSize) {
				_, _ = serverConn.Write(part) // the error is ignored, because the test then fails on the missing response
			}
		}
	}()
	roots := x509.NewCertPool()
	roots.AddCert(certSource.Certificate())
	c, err := connectTLS(t, &tls.Config{RootCAs: roots}, l.Addr().String())
	if err == nil {
		err = c.conn.SetDeadline(time.Now().Add(time.Minute))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.conn.Close() })
	return c
}

func TestTLSBatchingNeverWaitsBeyondTheEndOfAMessage(t *testing.T) {
	for version, chunkSize := range map[uint16]int{tls.VersionTLS12: 1000, tls.VersionTLS13: 1 << 20} {
		c := dialTLSEchoServer(t, version, chunkSize)
		for _, size := range []int{200, maxTLSRecord, maxTLSWrite - maxTLSRecord, lowWaterThreshold + maxTLSRecord, 3 << 20, 200} {
			for delta := -150; delta <= 50; delta += 25 {
				req := produceOfSize(size + delta)
				req.Version = 8 // in this version, the request ends with its records
				_, _ = rand.Read(req.Topics[0].Partitions[0].Records)
				out := mustEncode(t, c.transport.pool, "", req)
				if err := c.write(&out); err != nil {
					t.Fatal(err)
				}
				got, err := c.readResponse()
				if want := bytes.Join(out.buffers(), nil)[link.SizePrefix:]; err != nil || !bytes.Equal(got, want) {
					t.Fatalf("%s: receive = %d bytes, %v, want the %d that were sent", tls.VersionName(version), len(got), err, len(want))
				}
			}
		}
	}
}

type countedWrites struct {
	net.Conn

	n int
}

func (c *countedWrites) Write(p []byte) (int, error) {
	c.n++
	return c.Conn.Write(p)
}

func TestTLSRecordsAreWrittenInBatches(t *testing.T) {
	c := dialTLSEchoServer(t, tls.VersionTLS13, 1<<20)
	writes := &countedWrites{Conn: c.transport.Conn}
	c.transport.Conn = writes
	out := mustEncode(t, c.transport.pool, "", produceOfSize(64*maxTLSRecord))
	if err := c.write(&out); err != nil || writes.n > 8 {
		t.Errorf("write of 64 records = %v in %d calls, want at most 8", err, writes.n)
	}
}
