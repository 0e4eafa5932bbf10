package fidelity

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// These are the states that a client can observe. They contain no times, so the cases compare only the order of events.
const (
	stateServed  = "served"      // the client's request got a response
	stateWaiting = "waits"       // the client sent a request, and gets no response while other clients do
	stateOpen    = "open"        // the client sent no request, and the connection is still open
	stateEOF     = "ended (EOF)" // the broker closed the connection with a FIN
	stateReset   = "ended (RST)" // the broker reset the connection
	// stateClosed stands for either stateEOF or stateReset. It is for cases in which the kind of close depends on a
	// race with the client's data.
	stateClosed      = "ended"
	stateRefused     = "TCP refused"    // nothing listens on the port
	stateUnsolicited = "unasked answer" // the broker sent bytes without a request
)

const (
	// eventTimeout limits the wait for an event that must happen eventually. The limit is generous, because the cases
	// compare what happens and not how soon.
	eventTimeout = responseTimeout
	// quietPeriod is how long a client must get no response to count as waiting.
	quietPeriod = 500 * time.Millisecond
)

// limitClient is a client in a case about limits: a TCP connection, with TLS on top if the listener requires it. It is
// not safe for concurrent use.
type limitClient struct {
	name             string
	tcp              *net.TCPConn
	stream           net.Conn // the tcp field's connection, or a TLS connection over it
	pending          chan string
	connectedAt      time.Time
	handshakeStarted bool // the client has sent a request, so any TLS handshake has begun
	endState         string
}

// dialTCP connects to address from the IP address source, which may be empty. The second result is "" on success, and
// otherwise the state that describes the failure.
func dialTCP(ctx context.Context, address, source string) (*net.TCPConn, string) {
	d := net.Dialer{Timeout: eventTimeout}
	if source != "" {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(source), 0))
	}
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, stateFromError(err)
	}
	return c.(*net.TCPConn), ""
}

// stateFromError returns the state that describes how a connection ended. It returns "" for a timeout, because the
// connection is then still open.
func stateFromError(err error) string {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return ""
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return stateEOF
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return stateReset
	case errors.Is(err, syscall.ECONNREFUSED):
		return stateRefused
	}
	return describeIOError(err)
}

// sendRequest starts a goroutine that does the TLS handshake, if any, sends ApiVersions and waits for the response.
// Every listener accepts that request, even before authentication. sendRequest does nothing if a request is pending or
// the connection has ended.
func (c *limitClient) sendRequest() {
	if c.pending != nil || c.endState != "" {
		return
	}
	pending := make(chan string, 1)
	c.pending = pending
	c.handshakeStarted = true
	wire := &conn{Conn: c.stream}
	go func() {
		req := kmsg.NewPtrApiVersionsRequest()
		_ = c.tcp.SetDeadline(time.Time{})
		// Do the TLS handshake without a deadline, because a write timeout would break the TLS connection permanently.
		if tlsConn, ok := c.stream.(*tls.Conn); ok {
			if err := tlsConn.Handshake(); err != nil {
				pending <- stateFromError(err)
				return
			}
		}
		if _, failure := wire.exchange(req, 3*eventTimeout); failure != "" {
			pending <- map[string]string{"EOF": stateEOF, "reset": stateReset}[failure]
			return
		}
		pending <- stateServed
	}()
}

// awaitResponse sends a request unless one is pending or the connection has ended, and returns the resulting state. It
// returns "" if nothing happens within the timeout, or if the request fails in another way than by EOF or reset.
func (c *limitClient) awaitResponse(timeout time.Duration) string {
	if c.endState != "" {
		return c.endState
	}
	c.sendRequest()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case got := <-c.pending:
		c.pending = nil
		if got != stateServed {
			c.endState = got
		}
		return got
	case <-timer.C:
		return ""
	}
}

// poll returns the client's state without sending a request. It returns "" if nothing happens within the timeout.
func (c *limitClient) poll(timeout time.Duration) string {
	if c.endState != "" || c.pending != nil {
		return c.awaitResponse(timeout)
	}
	reader := net.Conn(c.tcp)
	if c.handshakeStarted {
		reader = c.stream
	}
	_ = c.tcp.SetReadDeadline(time.Now().Add(timeout))
	n, err := reader.Read(make([]byte, 1))
	if n > 0 {
		return stateUnsolicited
	}
	c.endState = stateFromError(err)
	return c.endState
}

// close closes the connection from the client's side, without forcing an RST.
func (c *limitClient) close() {
	_ = c.tcp.Close()
	c.endState = "left"
}

// reset closes the connection with an RST.
func (c *limitClient) reset() {
	_ = c.tcp.SetLinger(0)
	c.close()
}

// joinNames returns the sorted names of the clients, separated by spaces.
func joinNames(clients []*limitClient) string {
	all := make([]string, len(clients))
	for i, client := range clients {
		all[i] = client.name
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// recordingConn is a connection that records what is written to it and returns EOF on reads.
type recordingConn struct {
	net.Conn
	written []byte
}

func (c *recordingConn) Write(b []byte) (int, error) {
	c.written = append(c.written, b...)
	return len(b), nil
}

func (*recordingConn) Read([]byte) (int, error)         { return 0, io.EOF }
func (*recordingConn) Close() error                     { return nil }
func (*recordingConn) SetDeadline(time.Time) error      { return nil }
func (*recordingConn) SetWriteDeadline(time.Time) error { return nil }
