package upstream

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

const (
	// tcpUserTimeout is how long sent bytes may stay unacknowledged before the kernel closes the connection.
	tcpUserTimeout = 10 * time.Second
	// maxResponseSize is the size of the largest response that is accepted.
	maxResponseSize = 128 << 20
	// MaxPreallocation limits the memory that is allocated for a message on the basis of its length prefix alone,
	// before its bytes have arrived.
	MaxPreallocation = 1 << 20
	// lowWaterThreshold is the number of outstanding bytes from which a reader raises SO_RCVLOWAT, so that a large
	// response wakes it less often.
	lowWaterThreshold = 256 << 10
	// ReadBufferSize is the size of a connection's read buffer. Most responses fit into it.
	ReadBufferSize = 4 << 10
	// brokerClientID is the client ID of the requests that this package sends itself, such as Metadata and SASL
	// requests.
	brokerClientID = "brokerlab"
)

// wireConn is a network connection to an upstream node. One goroutine may write to it while another one reads.
type wireConn struct {
	conn net.Conn
	// socket is the TCP socket of conn, below TLS if that is used. It is nil if the connection is not TCP.
	socket *nonblock.Conn
	// transport is the layer between TLS and the socket. It is nil without TLS.
	transport     *tlsTransport
	reader        *bufio.Reader
	correlationID int32
	// reauthenticateAt is when the SASL session must be renewed. It is zero if the session does not expire.
	reauthenticateAt time.Time
	address          string
	// lowWater is the socket's current SO_RCVLOWAT, or 0 while it has the default.
	lowWater int
	// userTimeout is the last value that setUserTimeout applied.
	userTimeout time.Duration
	// metadataVersion is the version of Metadata requests on this connection. It is 0 until ApiVersions has succeeded.
	metadataVersion int16
}

// newWireConn wraps a connection that was dialled to address. The socket field stays nil unless conn is a TCP
// connection.
func newWireConn(conn net.Conn, address string) *wireConn {
	conn = nonblock.Wrap(conn)
	socket, _ := conn.(*nonblock.Conn)
	return &wireConn{conn: conn, socket: socket, reader: bufio.NewReaderSize(conn, ReadBufferSize), address: address}
}

// connect dials an address, and then runs the TLS handshake and SASL authentication if they are configured.
func (cl *Cluster) connect(ctx context.Context, address string) (*wireConn, error) {
	select {
	case cl.dialSlots <- struct{}{}:
		defer func() { <-cl.dialSlots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	dial := cl.config.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := newWireConn(conn, address)
	EnableDeadPeerDetection(conn)
	deadline, _ := ctx.Deadline()
	err = conn.SetDeadline(deadline)
	if err == nil && cl.config.TLS != nil {
		err = c.startTLS(ctx, cl.config.TLS, &cl.requestBuffers)
	}
	if err == nil && cl.config.SASL != nil {
		stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
		err = cl.authenticate(ctx, c)
		stop()
	}
	if err != nil {
		_ = c.conn.Close() // the error is ignored, because a cancelled TLS handshake has closed the connection already
		return nil, err
	}
	return c, nil
}

// EnableDeadPeerDetection turns on TCP keepalive and TCP_USER_TIMEOUT. The kernel then closes a connection whose peer
// has become unreachable, which would otherwise go unnoticed.
func EnableDeadPeerDetection(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: true, Idle: tcpUserTimeout / 2, Interval: tcpUserTimeout / 4, Count: 2,
		})
		setSocketOption(tcp, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(tcpUserTimeout.Milliseconds()))
	}
}

// setUserTimeout sets TCP_USER_TIMEOUT, the time for which sent bytes may stay unacknowledged. Linux also counts the
// time during which a live peer has a full receive window.
func (c *wireConn) setUserTimeout(d time.Duration) {
	if d == c.userTimeout || c.socket == nil {
		return
	}
	if setSocketOption(c.socket, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds())) {
		c.userTimeout = d
	}
}

// setSocketOption sets an integer socket option and reports whether that succeeded.
func setSocketOption(socket syscall.Conn, level, option, value int) (ok bool) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { ok = unix.SetsockoptInt(int(fd), level, option, value) == nil })
	}
	return ok
}

// write sends a request. Over plain TCP it writes all parts with vectored writes, without copying them. Over TLS it
// gives the transport the request's size, so that the transport can batch the TLS records.
func (c *wireConn) write(request *encodedRequest) error {
	buffers := request.buffers()
	if c.transport != nil {
		c.transport.remainingWrite.Store(int64(request.size))
	} else if c.socket != nil {
		return c.socket.WriteBuffers(buffers)
	}
	_, err := buffers.WriteTo(c.conn)
	return err
}

// needsReauthentication reports whether the SASL session is about to expire.
func (c *wireConn) needsReauthentication() bool {
	return !c.reauthenticateAt.IsZero() && !time.Now().Before(c.reauthenticateAt)
}

// authenticate runs one SASL exchange (KIP-152), and schedules re-authentication if the session expires (KIP-368).
func (cl *Cluster) authenticate(ctx context.Context, c *wireConn) error {
	mechanism := cl.config.SASL
	start := time.Now()
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, mechanism.Name()
	resp, err := c.roundTrip(handshake)
	if err != nil {
		return fmt.Errorf("SASL handshake: %w", err)
	}
	if r, _ := resp.(*kmsg.SASLHandshakeResponse); r.ErrorCode != 0 {
		return fmt.Errorf("SASL handshake for %s: %w; the server offers %v",
			mechanism.Name(), kerr.ErrorForCode(r.ErrorCode), r.SupportedMechanisms)
	}
	host, _, _ := net.SplitHostPort(c.address)
	session, token, err := mechanism.Authenticate(ctx, host)
	if err != nil {
		return fmt.Errorf("SASL %s: %w", mechanism.Name(), err)
	}
	const maxSteps = 10
	for range maxSteps {
		step := kmsg.NewPtrSASLAuthenticateRequest()
		step.Version, step.SASLAuthBytes = 1, token
		resp, err := c.roundTrip(step)
		if err != nil {
			return fmt.Errorf("SASL %s: %w", mechanism.Name(), err)
		}
		r, _ := resp.(*kmsg.SASLAuthenticateResponse)
		if r.ErrorCode != 0 {
			return fmt.Errorf("SASL %s: %w: %s",
				mechanism.Name(), kerr.ErrorForCode(r.ErrorCode), link.Deref(r.ErrorMessage))
		}
		var done bool
		done, token, err = session.Challenge(r.SASLAuthBytes)
		if err != nil {
			return fmt.Errorf("SASL %s: %w", mechanism.Name(), err)
		}
		if done {
			c.reauthenticateAt = time.Time{}
			if r.SessionLifetimeMillis > 0 {
				const marginDivisor = 5 // re-authenticate when a fifth of the lifetime is left
				lifetime := time.Duration(r.SessionLifetimeMillis) * time.Millisecond
				c.reauthenticateAt = start.Add(lifetime - lifetime/marginDivisor)
			}
			return nil
		}
	}
	return fmt.Errorf("SASL %s: not complete after %d steps", mechanism.Name(), maxSteps)
}

// roundTrip sends one of the broker's own requests and reads the response. The caller must have set a deadline.
func (c *wireConn) roundTrip(req kmsg.Request) (kmsg.Response, error) {
	c.correlationID++
	frame, err := link.AppendRequest(nil, c.correlationID, brokerClientID, req)
	if err != nil {
		return nil, err
	}
	if _, err = c.conn.Write(frame); err != nil {
		return nil, err
	}
	body, err := c.readResponse()
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	const errorCodeStart, errorCodeEnd = 4, 6
	if req.Key() == kmsg.ApiVersions.Int16() && len(body) >= errorCodeEnd &&
		int16(binary.BigEndian.Uint16(body[errorCodeStart:])) == kerr.UnsupportedVersion.Code {
		resp.SetVersion(0) // a node always encodes an UNSUPPORTED_VERSION response to ApiVersions in version 0
	}
	if err := link.DecodeResponse(body, c.correlationID, resp); err != nil {
		return nil, err
	}
	return resp, nil
}

// The first two bytes of a TLS alert, which a TLS server sends in response to plaintext (RFC 8446, 5.1 and 6).
const (
	tlsAlert        = 21
	tlsMajorVersion = 3
)

// incomingResponse is a response that is being read. The size field is its total length, with the length prefix, and
// the received field counts the bytes that have arrived so far.
type incomingResponse struct {
	conn *wireConn
	// frame holds the response, starting with the length prefix. It may be shorter than size, and then grows as bytes
	// arrive.
	frame          []byte
	received, size int
}

// beginResponse reads the length prefix of the next response and allocates its buffer, from pool unless that is nil. It
// allocates at most expectedSize plus [MaxPreallocation] bytes, whatever the prefix claims.
func (c *wireConn) beginResponse(pool *wire.Buffers, expectedSize int) (*incomingResponse, error) {
	var prefix [link.SizePrefix]byte
	if _, err := io.ReadFull(c.reader, prefix[:]); err != nil {
		return nil, err
	}
	size := int64(int32(binary.BigEndian.Uint32(prefix[:])))
	const correlationIDSize = 4
	if size < correlationIDSize || size > maxResponseSize {
		if prefix[0] == tlsAlert && prefix[1] == tlsMajorVersion {
			return nil, errors.New("the server expects TLS: check engine.security.protocol")
		}
		return nil, fmt.Errorf("invalid response size: %d bytes", size)
	}
	incoming := &incomingResponse{conn: c, size: link.SizePrefix + int(size)}
	initialSize := min(incoming.size, expectedSize+MaxPreallocation)
	if pool != nil {
		incoming.frame = pool.Get(initialSize)[:initialSize]
	} else {
		incoming.frame = make([]byte, initialSize)
	}
	incoming.advance(copy(incoming.frame, prefix[:]))
	return incoming, nil
}

// readMore does one read of up to limit bytes of the response. It first grows the frame if that is full, and over plain
// TCP it sets SO_RCVLOWAT, so that the read waits for a large chunk.
func (r *incomingResponse) readMore(limit int) error {
	if r.received == len(r.frame) {
		grown := make([]byte, min(r.size, 2*r.received))
		copy(grown, r.frame)
		r.frame = grown
	}
	c := r.conn
	if c.transport == nil && c.reader.Buffered() == 0 {
		c.setLowWater(min(r.chunkSize(), r.size-r.received))
	}
	end := min(len(r.frame), r.received+limit)
	n, err := c.reader.Read(r.frame[r.received:end])
	r.advance(n)
	if n > 0 {
		return nil
	}
	return err
}

// chunkSize returns how many bytes to wait for in one read: half of the outstanding bytes, but at least
// lowWaterThreshold. Large chunks save wakeups, and smaller ones toward the end keep the latency low.
func (r *incomingResponse) chunkSize() int { return max((r.size-r.received)/2, lowWaterThreshold) }

// advance records that n more bytes have arrived. With TLS, it tells the transport how many remain. Without TLS, it
// resets SO_RCVLOWAT after the last byte.
func (r *incomingResponse) advance(n int) {
	r.received += n
	if transport := r.conn.transport; transport != nil {
		transport.remainingRead = r.size - r.received
	} else if r.received == r.size {
		r.conn.setLowWater(1)
	}
}

// readAll reads the rest of the response and returns it without its length prefix.
func (r *incomingResponse) readAll() ([]byte, error) {
	for r.received < r.size {
		if err := r.readMore(r.size); err != nil {
			return nil, err
		}
	}
	return r.frame[link.SizePrefix:], nil
}

// readResponse reads one whole response and returns it without its length prefix.
func (c *wireConn) readResponse() ([]byte, error) {
	incoming, err := c.beginResponse(nil, 0)
	if err != nil {
		return nil, err
	}
	return incoming.readAll()
}

// setLowWater sets SO_RCVLOWAT, so that the socket becomes readable only when it has n bytes or is closed. n = 1
// restores the default. The system call is skipped if the option is n already, or if the option has its default and n
// is below lowWaterThreshold.
func (c *wireConn) setLowWater(n int) {
	if n == c.lowWater || n < lowWaterThreshold && c.lowWater == 0 {
		return
	}
	if c.socket != nil && setSocketOption(c.socket, unix.SOL_SOCKET, unix.SO_RCVLOWAT, n) {
		c.lowWater = n
	}
	if n == 1 {
		c.lowWater = 0
	}
}
