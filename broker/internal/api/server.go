package api

import (
	"context"
	"crypto/tls"
	"iter"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/broker/protocol"
	principals "github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// Endpoint is an address that is advertised to clients.
type Endpoint struct {
	Host string
	Port int32
}

// Listener holds the settings of a listener that request handling needs.
type Listener struct {
	Advertised Endpoint
	Protocol   string       // the security protocol, as Kafka names it
	Principals *sasl.Mapper // maps client certificates to principals; nil without TLS
}

// Options holds the settings and dependencies of a [Server]. They are set before the first connection and never change.
type Options struct {
	NodeID    int32
	ClusterID string
	Rack      string

	Engine   *engine.Engine
	Metadata *metadata.Store
	SASL     *sasl.Server // authenticates the clients of SASL listeners
	// Connections iterates over the broker's connections, including those in a TLS handshake.
	Connections func() iter.Seq[*network.Conn]
	Counts      func() []network.ListenerCounts
	// AcceptQueue returns the length and the backlog of a listener's accept queue in the kernel.
	AcceptQueue func(listener string) (network.AcceptQueue, error)
	// Limits provides the connection limits and their usage. It is nil if there are no limits.
	Limits Limits
	// Quotas throttle clients that produce or fetch too fast.
	Quotas ClientQuotas
	// Closed returns a copy of the recently closed connections whose sequence numbers are greater than the after
	// parameter, and the latest sequence number. The third result is the time since which the history is complete. It
	// is zero if no entry has been dropped yet.
	Closed func(after uint64) (all []network.Closed, latest uint64, complete time.Time)
	// Unsent returns the bytes of memory that are held by responses which clients have not read yet.
	Unsent func() int64
	Kernel Kernel // nil if kernel accounting is off
	// Authorizer checks requests against the ACLs. If it is nil, everything is allowed.
	Authorizer *acl.Authorizer
	// AuthorizerLog receives a line for each decision, like Kafka's kafka.authorizer.logger.
	AuthorizerLog *slog.Logger
	Log           *slog.Logger
	// Panics receives recovered panics. If it is nil, a panic ends the process.
	Panics *panics.Handler

	// ConfigPolicy receives the configurations that clients push. If it is nil, PushConfig is not advertised and is
	// refused. The server does not close it.
	ConfigPolicy        configpush.Policy
	ConfigPolicyTimeout time.Duration // client.config.policy.timeout.ms; 0 selects the default

	// Hidden reports whether a topic is hidden from clients. If it is nil, no topic is hidden.
	Hidden func(topic string) bool
	// SupportedLevel is the highest metadata.version that this broker supports. 0 selects the latest.
	SupportedLevel int16

	Workers               int           // num.io.threads
	Queued                int           // queued.max.requests; 0 means unlimited
	FetchMaxBytes         int32         // fetch.max.bytes
	FailedAuthDelay       time.Duration // connection.failed.authentication.delay.ms
	AutoCreateTopics      bool
	DisableTopicDeletion  bool // delete.topic.enable=false
	AllowUnenforcedQuotas bool // brokerlab.allow.unenforced.quotas
	NumPartitions         int32
	Replication           int16 // default replication factor of new topics; -1 selects the engine's default
	OwnAPIs               bool  // brokerlab.apis.enable
	Keys                  protocol.Keys
	Properties            Properties
}

// Server handles the requests of a broker's connections. It implements network.Handler and is safe for concurrent use.
type Server struct {
	opts Options
	// listeners holds the listeners by upper-case name. The map is replaced as a whole and never modified.
	listeners atomic.Pointer[map[string]Listener]
	static    map[string]string // Properties.Static, plus broker.id as Kafka derives it
	apis      atomic.Pointer[apiSet]
	pool      *workerPool
	metrics   *metrics
	// authorizerMetrics is nil without an authorizer.
	authorizerMetrics *authorizerMetrics
	ctx               context.Context
	cancel            context.CancelFunc
	configFollower    sync.WaitGroup

	closeRequesters closeRequesters // the clients that closed connections with CloseConnections

	fetches          atomic.Int64 // the number of Fetches that are in progress with a share of fetchBudget
	heldProduceBytes atomic.Int64 // size of the Produce requests that wait for an unavailable engine
	frames           wire.Buffers // pooled buffers for large responses

	fetchReserved atomic.Int64 // reserved bytes of fetchBudget, see [call.sendFetchWithShare]
	// held while a full Fetch response is read from the engine, see [call.sendFetch]
	fullFetchSemaphore chan struct{}
	fullFetchCount     atomic.Int32 // the number of Fetches that hold fullFetchSemaphore or wait for it

	subscriptions regexSubscriptions
	memberHosts   memberHosts

	pushes *pushProcessor // nil without a client config policy

	incarnation        int64          // identifies this run of the broker, because cursors are invalid after a restart
	configMu           sync.Mutex     // held while broker configs or client metrics subscriptions are altered
	appliedConfigs     *brokerConfigs // the configs that were applied last; guarded by configMu
	engineConfigsStale bool           // the engine has not received the current dynamic configs; guarded by configMu
	metadataChanged    chan struct{}  // signals that the metadata may have new configs
	largeRequestMu     sync.Mutex     // held while a large request is decoded and dispatched
}

var _ network.Handler = (*Server)(nil)

// New creates a server and starts its workers. [Server.Close] stops them.
func New(ctx context.Context, opts Options) *Server {
	s := &Server{
		opts: opts, metrics: newMetrics(), incarnation: time.Now().UnixNano(), metadataChanged: make(chan struct{}, 1),
	}
	s.fullFetchSemaphore = make(chan struct{}, 1)
	s.ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.RefreshAPIs()
	if opts.Authorizer != nil {
		s.authorizerMetrics = newAuthorizerMetrics(opts.Authorizer)
	}
	s.pool = newWorkerPool(max(opts.Workers, 1), opts.Queued)
	s.pushes = newPushProcessor(s.ctx, &opts) //nolint:contextcheck // Close cancels s.ctx, which stops all of the server's work
	s.listeners.Store(&map[string]Listener{})
	s.static = maps.Clone(opts.Properties.Static)
	if id, given := s.static["node.id"]; given {
		s.static["broker.id"] = id // broker.id is the old name of node.id
	}
	return s
}

// apiSet holds the APIs that are currently served. It is immutable.
type apiSet struct {
	byKey  map[int16]*apiEntry
	ranges []kmsg.ApiVersionsResponseApiKey // for ApiVersions responses, sorted by API key
}

// RefreshAPIs rebuilds the set of served APIs from the versions that the engine currently supports.
func (s *Server) RefreshAPIs() {
	apis := supportedAPIs(apiTable(s.opts), s.opts.Engine.Versions())
	s.apis.Store(&apiSet{byKey: apis, ranges: advertisedVersions(apis)})
}

// Start applies the stored dynamic configs, and starts to follow changes that are made through other brokers. It must
// be called once, before any request is served.
func (s *Server) Start() {
	s.configMu.Lock()
	defer s.configMu.Unlock()
	s.applyStoredConfigs()
	s.configFollower.Go(s.followConfigs)
}

// SetListeners replaces the listeners. The caller must not modify the map afterwards.
func (s *Server) SetListeners(listeners map[string]Listener) { s.listeners.Store(&listeners) }

// Close stops the server's background work and waits for the workers to finish the queued requests. It does not wait
// for responses from the engine, nor for the client config policy: see [Server.WaitForPolicy]. The network layer must
// be shut down first, so that no more requests arrive.
func (s *Server) Close() {
	s.cancel()
	s.configFollower.Wait()
	s.pool.close()
	if s.pushes != nil {
		s.pushes.stop()
	}
}

// ClusterID returns the cluster ID that is reported to clients.
func (s *Server) ClusterID() string { return s.opts.ClusterID }

// session holds this package's state for one connection. The network loop and the worker of the connection's current
// request both use the session, but never at the same time. mu guards the fields that [Server.Closed] and pipelined
// requests can access at any time.
type session struct {
	sasl              *sasl.Session // nil on listeners without SASL
	unmappableSubject string        // the certificate's subject, if no mapping rule matches it
	// shareSessions holds the connection's share sessions, keyed by shareSessionKey.
	shareSessions map[string]*shareSession
	// the Produce batches that were recently failed, or nil; used only by the request in flight
	gaps *sequenceGaps
	// lostBatch is true once a batch without a producer ID has been failed. Only the request in flight uses it.
	lostBatch bool
	// caughtUp is true if the last Fetch response was far below its size limit, which suggests that the consumer is not
	// lagging. Only the request in flight uses it.
	caughtUp bool

	reauthenticating atomic.Bool // true from the SaslHandshake of a re-authentication until it succeeds
	closing          atomic.Bool // true once the connection is marked to be closed after the current response

	// when the token bucket for config pushes is full again, see [session.takePushToken]
	pushBucketFullAt time.Time
	oversizedPushes  int // number of pushes that were refused as too large

	mu     sync.Mutex
	engine *engine.Client // created by the first request that needs it; guarded by mu
	closed bool           // guarded by mu
	order  requestOrder   // guarded by mu
}

// Open creates the session of a new connection. On a SASL listener, it starts a SASL session. Otherwise it sets the
// principal from the client certificate, or to ANONYMOUS if there is none. If no rule maps the certificate's subject,
// the connection has no principal and is closed at its first request.
func (s *Server) Open(conn *network.Conn, state *tls.ConnectionState) {
	defer s.recoverPanic(conn)
	l := conn.Listener()
	sess := &session{}
	id := &network.Identity{Type: userType, Name: anonymous}
	switch {
	case l.Protocol.SASL():
		sess.sasl = s.opts.SASL.Session(l.Name)
		id = &network.Identity{}
	case state != nil && len(state.PeerCertificates) > 0:
		dn := keystore.DistinguishedName(state.PeerCertificates[0])
		name, err := s.principalName(l.Name, dn)
		if err != nil {
			sess.unmappableSubject = dn
			name = ""
			id.Type = ""
		}
		id.Name = intern(name)
	}
	conn.SetState(sess)
	conn.SetIdentity(id)
	conn.SetAuthenticated(sess.sasl == nil)
}

// principalName maps the subject of a client certificate to a principal name, by the rules of an SSL listener.
func (s *Server) principalName(listener, subject string) (string, error) {
	// The client has presented a certificate, so the listener must have requested one.
	l := principals.Listener{Name: listener, Protocol: "SSL", ClientAuth: principals.ClientAuthRequested}
	if mapper := (*s.listeners.Load())[listener].Principals; mapper != nil {
		l.Rules = mapper.Rules
	}
	full, err := l.Principal(principals.Credential{Subject: subject, EmptySubject: subject == ""})
	return strings.TrimPrefix(full, userType+":"), err
}

// Closed releases the engine resources of a closed connection.
func (*Server) Closed(conn *network.Conn, _ network.Reason) {
	sess, ok := conn.State().(*session)
	if !ok {
		return
	}
	sess.mu.Lock()
	client := sess.engine
	sess.closed, sess.engine = true, nil
	sess.mu.Unlock()
	if client != nil {
		client.Close()
	}
}

// Frame parses a request's header, checks the version and the SASL state, and queues the request for a worker. If a
// check fails, Frame may close the connection instead. A bare SASL token has no header and is queued unparsed. A
// Produce that [Server.Ahead] has already started only becomes the connection's current request. Frame blocks while the
// queue is full.
func (s *Server) Frame(conn *network.Conn, frame []byte) {
	defer s.recoverPanic(conn)
	sess := conn.State().(*session)
	if sess.unmappableSubject != "" {
		s.opts.Log.Warn("failed to map name based on SSL principal mapping rules",
			slog.String("connection", conn.ID()), slog.String("dn", sess.unmappableSubject))
		conn.Close(network.ReasonPrincipalNotMappable)
		return
	}
	sequence, startedEarly := sess.advanceTurn()
	if startedEarly {
		return
	}
	c := s.newCall(conn)
	c.sequence = sequence
	if sess.sasl != nil && sess.sasl.Raw() {
		c.body = frame
		c.step = (*call).handleRawToken
		s.pool.admit(c)
		return
	}
	header, body, err := wire.ParseHeader(frame, s.isFlexible)
	if err != nil {
		s.closeMalformed(conn, err)
		return
	}
	c.header, c.body, c.requestSize = header, body, len(frame)
	c.api = s.apis.Load().byKey[header.Key]
	supported := c.api != nil && c.api.supportsVersion(header.Version)
	// ApiVersions is let through in any version, because its response tells the client the supported range.
	if sess.sasl != nil {
		if !c.admitSASL(supported || header.Key == keyAPIVersions) {
			return
		}
	} else if !supported && header.Key != keyAPIVersions {
		s.closeUnsupported(conn, header)
		return
	}
	if c.step == nil {
		c.step = (*call).dispatch
	}
	s.pool.admit(c)
}

// recoverPanic reports a panic and closes the connection. [Server.Open], [Server.Frame] and [Server.Ahead] defer it to
// protect the network loop.
func (s *Server) recoverPanic(conn *network.Conn) {
	if p := recover(); p != nil {
		const fatal = false // only this connection is affected
		_ = s.opts.Panics.Report(p, fatal, slog.String("connection", conn.ID()))
		conn.Close(network.ReasonInternalError)
	}
}

// newCall creates the call for a request that has just arrived on conn.
func (s *Server) newCall(conn *network.Conn) *call {
	return &call{server: s, conn: conn, session: conn.State().(*session), received: time.Now(), ctx: s.ctx}
}

// closeMalformed closes a connection whose request header cannot be parsed.
func (s *Server) closeMalformed(conn *network.Conn, err error) {
	s.opts.Log.Debug("closing connection after a malformed request",
		slog.String("connection", conn.ID()), slog.Any("error", err))
	conn.Close(network.ReasonMalformedRequest)
}

// closeUnsupported closes a connection that sent an unknown API key or an unsupported version. As in Kafka, there is no
// response.
func (s *Server) closeUnsupported(conn *network.Conn, h wire.Header) {
	s.opts.Log.Debug("closing connection after an unsupported request", slog.String("connection", conn.ID()),
		slog.Int("key", int(h.Key)), slog.Int("version", int(h.Version)))
	conn.Close(network.ReasonMalformedRequest)
}

// isFlexible reports whether a request has header v2. A version above the supported range is parsed with the newest
// header, so that it can be refused as unsupported instead of as malformed.
func (s *Server) isFlexible(key, version int16) bool {
	entry := s.apis.Load().byKey[key]
	return entry != nil && version >= entry.firstFlexibleVersion
}

// engineClient returns the connection's engine client, which is created on first use. The engine client takes on the
// client ID of this request. The result is nil if the connection is closed.
func (c *call) engineClient() *engine.Client {
	sess := c.session
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.closed {
		return nil
	}
	id := ""
	if c.header.ClientID != nil {
		id = *c.header.ClientID
	}
	if sess.engine == nil {
		sess.engine = c.server.opts.Engine.Client(c.conn.Remote(), id)
	} else {
		sess.engine.SetClientID(id)
	}
	return sess.engine
}

// formatPrincipal returns the principal of id as Type:name, or "" if it has none.
func formatPrincipal(id *network.Identity) string {
	if id == nil || id.Type == "" {
		return ""
	}
	return id.Type + ":" + id.Name
}

const (
	userType  = "User"
	anonymous = "ANONYMOUS"
)
