// Package network is the broker's network layer. It handles sockets, TLS and the framing of requests, and keeps the
// table of open connections.
//
// As in Kafka, a listener has one acceptor and a configured number of epoll loops (Kafka's processors), because Kafka's
// connection limits are defined in those terms. A connection goes through these steps:
//
//   - The acceptor accepts the socket and acquires a slot from [Options.Limits]. That may block, or may require closing
//     the socket, either immediately or after a delay. The acceptor then puts the socket into a loop's queue.
//   - The loop adds the socket to the connection table, registers it with epoll, and owns it from then on.
//   - On a TLS listener, the loop collects the whole ClientHello, and a short-lived goroutine runs the handshake.
//   - The loop reads frames and passes them to the [Handler], one at a time. It reads the next frame after the response
//     is written. After a frame of 8 KiB or more it reads the next one early, but still passes it on only after the
//     response.
//   - To close the connection, the loop removes the socket from epoll, closes it, and only then releases the slot.
//
// While a broker-wide connection limit is exceeded, each loop to which that limit applies evicts one connection per
// iteration: a half-closed one if it has any, and otherwise the least recently active one.
//
// An idle connection holds no goroutine, and no buffer unless it has unconsumed input. Buffers grow as bytes arrive,
// not according to the size that a client claims, except within a bounded budget (see large_frames.go). The package
// knows no Kafka API; the handler interprets the requests.
//
// Locks are taken in this order: first Conn.mu (one connection's socket, TLS state and output) or closedRing.mu, and
// then the mutex of the limits, of a loop or of the table. The handler is called with none of them held.
package network

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/netip"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/panics"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
)

// Listener is the configuration of one listener. It must not be modified after [Server.Listen].
type Listener struct {
	// Name is the listener's name in upper case, as Kafka normalises it.
	Name     string
	Protocol Protocol
	// Host is an IP address or a host name. "", 0.0.0.0 and :: mean all IPv4 and IPv6 addresses, on one dual-stack
	// socket.
	Host string
	// IPv4Only forbids an IPv6 socket, as java.net.preferIPv4Stack does in a JVM.
	IPv4Only bool
	// Port is the TCP port; 0 lets the kernel choose.
	Port int
	// Backlog is socket.listen.backlog.size; 0 means 50.
	Backlog int
	// Threads is num.network.threads, the number of epoll loops; 0 means 3.
	Threads int
	// MaxFrame is socket.request.max.bytes; 0 means 100 MiB.
	MaxFrame int
	// MaxAuthFrame is sasl.server.max.receive.size, which bounds frames on a
	// SASL listener before [Conn.SetAuthenticated]; 0 means 512 KiB.
	MaxAuthFrame int
	// IdleTimeout is connections.max.idle.ms; 0 or less disables expiry.
	IdleTimeout time.Duration
	// FailureDelay is connection.failed.authentication.delay.ms. If an unauthenticated client of a SASL listener sends
	// an oversize frame (or TLS to a plaintext port), its connection is closed only after this delay.
	FailureDelay time.Duration
	// TLS returns the TLS configuration, and is called for each handshake. It is required if the protocol uses TLS.
	TLS func() *tls.Config
}

// Handler processes the requests of connections. For one connection, all methods are called sequentially on its loop's
// goroutine, so they must not block.
type Handler interface {
	// Open is called once a connection is registered and, on a TLS listener, has finished its handshake. The state
	// parameter is nil on a plaintext listener. The handler calls SetIdentity and SetState here. The connection does
	// not keep the TLS state or its certificates. The handler may keep them, but that costs memory.
	Open(c *Conn, state *tls.ConnectionState)
	// Frame delivers one request, without its size prefix. The handler must complete it with exactly one call of Reply,
	// ReplyFrom, ReplyInParts, ReplyThenClose, NoReply or Close, and gets no other frame before that. It may use the
	// memory of frame until that call, but not afterwards.
	Frame(c *Conn, frame []byte)
	// Ahead previews the next frame, if all of it was read while the current one awaits its response. It is called at
	// most once per frame. The handler may use the frame's memory from then on, but must not answer it before Frame
	// delivers it.
	Ahead(c *Conn, frame []byte)
	// Closed is called once for each connection that was passed to Open, after its socket is closed and its slot
	// released. A later response is dropped.
	Closed(c *Conn, reason Reason)
}

// Options configures a [Server].
type Options struct {
	// NodeID is the broker's ID.
	NodeID  int32
	Handler Handler
	// Log receives the server's log lines. If it is nil, they are discarded.
	Log *slog.Logger
	// Panics handles panics of the server's goroutines. If it is nil, a panic ends the process.
	Panics *panics.Handler
	// Limits enforces the connection limits; nil means no limits. The server registers its listeners with it, acquires
	// a slot for each socket before any read or write, and releases the slot after close(2). Limits must not be shared
	// between servers.
	Limits *quota.Connections
	// Fenced, if set, reports whether the named listener must refuse new connections. It is called for each accepted
	// socket, before the limits are checked, and must not block.
	Fenced func(listener string) bool
	// BeforeListen, if set, is called with a listener's address between bind(2) and listen(2). A counter that is
	// attached at that point misses no connection.
	BeforeListen func(bound netip.AddrPort) error
	// Subject formats a client certificate's subject for [TLSInfo]. If it is nil, crypto/x509's RFC 2253 format is
	// used.
	Subject func(*x509.Certificate) string
	// MaxFiles is the number of file descriptors at which the server pauses accepting until some are closed. 0 means a
	// little below RLIMIT_NOFILE, after raising the soft limit to the hard limit.
	MaxFiles int

	// renamedTLSFields is for tests. It makes the server behave as if a Go release had renamed the private fields of
	// crypto/tls that package tlsstate uses.
	renamedTLSFields bool
}
