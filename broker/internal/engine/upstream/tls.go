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
	"github.com/brokerlab/brokerlab/internal/tlsparams"
)

const (
	// carriedAtOnce is how much ciphertext one system call writes at most.
	carriedAtOnce = 256 << 10
	// largestRecord is the most that one record of TLS has of a message (RFC 8446, 5.1).
	largestRecord = 16 << 10
)

// carrier is the connection under TLS. crypto/tls makes a system call for each record, and each record wakes whoever reads it; a carrier
// is told how long a message is, and writes, or waits for, many of its records at once. It has memory only in the middle of a message.
//
// Lengths are those of plaintext, which is shorter than its records: so nothing is held back or waited for beyond a message's end.
type carrier struct {
	net.Conn

	pool   *wire.Buffers
	wakeAt func(n int) // see [remoteConn.wakeAt]

	// toRead is what its reader still misses of a message.
	toRead int

	// toWrite is what is still to come of a message. crypto/tls makes one Write at a time, but also for who reads or closes.
	toWrite atomic.Int64
	out     []byte
}

// Read is called when crypto/tls has no whole record: of what is missing, all but one record is still to arrive.
func (c *carrier) Read(p []byte) (int, error) {
	c.wakeAt(min(max(c.toRead-largestRecord, 1), wakeEvery))
	return c.Conn.Read(p)
}

// Write holds a record back while another is sure to follow, and there is room for that.
func (c *carrier) Write(record []byte) (int, error) {
	left := int(c.toWrite.Add(-int64(len(record))))
	if c.out == nil {
		if left <= 0 {
			return c.Conn.Write(record)
		}
		c.out = c.pool.Get(min(left+2*largestRecord, carriedAtOnce))
	}
	c.out = append(c.out, record...)
	if left > 0 && len(c.out) <= carriedAtOnce-2*largestRecord {
		return len(record), nil
	}
	_, err := c.Conn.Write(c.out)
	c.pool.Put(c.out)
	c.out = nil
	if err != nil {
		return 0, err
	}
	return len(record), nil
}

// encrypt makes the handshake of a connection on which nothing was said yet.
func (c *remoteConn) encrypt(ctx context.Context, config *tls.Config, pool *wire.Buffers) error {
	host, _, _ := net.SplitHostPort(c.host)
	c.carrier = &carrier{Conn: c.conn, pool: pool, wakeAt: c.wakeAt}
	conn := tls.Client(c.carrier, tlsparams.ForHost(config, host))
	c.conn = conn
	c.read.Reset(conn)
	err := conn.HandshakeContext(ctx)
	if _, foreign := errors.AsType[x509.UnknownAuthorityError](err); foreign {
		return fmt.Errorf("%w: add its CA to engine.ssl.truststore.location", err)
	}
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return fmt.Errorf("TLS handshake: %w (engine.security.protocol requires TLS; does that listener use it?)", err)
	}
	return err
}
