package upstream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"

	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
)

const (
	// maxTLSWrite is the most ciphertext that one system call writes.
	maxTLSWrite = 256 << 10
	// maxTLSRecord is the most plaintext that one TLS record holds (RFC 8446, 5.1).
	maxTLSRecord = 16 << 10
)

// tlsTransport is the connection underneath TLS. crypto/tls makes one system call per TLS record, and each record wakes
// the reader. A tlsTransport knows how much of the current Kafka message remains, so it can write or wait for many
// records at a time. It holds a buffer only in the middle of a message.
//
// remainingRead and remainingWrite start at the size of the plaintext, which is less than that of its TLS records. So
// the transport never holds back or waits for bytes beyond the end of a message.
type tlsTransport struct {
	net.Conn

	pool        *wire.Buffers
	setLowWater func(n int) // sets the socket's SO_RCVLOWAT; see [wireConn.setLowWater]

	// remainingRead is the number of bytes of the current response that its reader has not received yet.
	remainingRead int

	// remainingWrite is the number of bytes of the current request that are still to be written. It is atomic because
	// crypto/tls, although it serializes its writes, also writes from goroutines that read or close.
	remainingWrite atomic.Int64
	buffered       []byte
}

// Read sets SO_RCVLOWAT and reads from the socket. crypto/tls calls it only when it has no complete record buffered, so
// all of remainingRead except at most one record is still to come from the socket.
func (t *tlsTransport) Read(p []byte) (int, error) {
	certainToArrive := max(t.remainingRead-maxTLSRecord, 1)
	t.setLowWater(min(certainToArrive, lowWaterThreshold))
	return t.Conn.Read(p)
}

// Write buffers a TLS record as long as another one is certain to follow and the buffer has room. Otherwise it writes
// the buffered records and this one together.
func (t *tlsTransport) Write(record []byte) (int, error) {
	remaining := int(t.remainingWrite.Add(-int64(len(record))))
	if t.buffered == nil {
		if remaining <= 0 {
			return t.Conn.Write(record)
		}
		t.buffered = t.pool.Get(min(remaining+2*maxTLSRecord, maxTLSWrite))
	}
	t.buffered = append(t.buffered, record...)
	if remaining > 0 && len(t.buffered) <= maxTLSWrite-2*maxTLSRecord {
		return len(record), nil
	}
	_, err := t.Conn.Write(t.buffered)
	t.pool.Put(t.buffered)
	t.buffered = nil
	if err != nil {
		return 0, err
	}
	return len(record), nil
}

// startTLS wraps a new connection in TLS and runs the handshake. It adds a configuration hint to common errors.
func (c *wireConn) startTLS(ctx context.Context, config *tls.Config, pool *wire.Buffers) error {
	host, _, _ := net.SplitHostPort(c.address)
	c.transport = &tlsTransport{Conn: c.conn, pool: pool, setLowWater: c.setLowWater}
	conn := tls.Client(c.transport, tlsparams.ForHost(config, host))
	c.conn = conn
	c.reader.Reset(conn)
	err := conn.HandshakeContext(ctx)
	if _, unknownCA := errors.AsType[x509.UnknownAuthorityError](err); unknownCA {
		return fmt.Errorf("%w: add its CA to engine.ssl.truststore.location", err)
	}
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	if notTLS || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return fmt.Errorf("TLS handshake: %w (engine.security.protocol requires TLS; does that listener use it?)", err)
	}
	return err
}
