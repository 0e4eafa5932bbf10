package upstream

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// Config describes an upstream cluster, which can be any cluster that speaks the Kafka protocol. The broker forwards
// requests only to the upstream node that has the broker's node ID. While the broker looks for that node, it also
// fetches metadata from other nodes.
type Config struct {
	// Seeds are the bootstrap addresses, as host:port.
	Seeds []string
	// Dial opens a connection. If it is nil, a [net.Dialer] is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// TLS configures encryption, and nil means plaintext. If it has no ServerName, the certificate is verified against
	// the host that is dialled.
	TLS *tls.Config
	// SASL authenticates each connection, and again before its session expires. nil means no authentication.
	SASL sasl.Mechanism
	// Hidden reports whether a topic is hidden from clients. If it is nil, no topic is hidden.
	Hidden func(topic string) bool
	// RefuseAuthorizer makes Apache Kafka count as unreachable unless it says that it has no authorizer.
	RefuseAuthorizer bool
	// OnVersionsChanged is called on a new goroutine when the API versions that the engine can serve have changed.
	OnVersionsChanged func()

	// MetadataTimeout is how long a Metadata request may take before the cluster counts as unreachable; 0 means 15 s.
	MetadataTimeout time.Duration
}

const (
	// refreshInterval is the time between two periodic Metadata requests of the watcher. If a request is slow, the
	// watcher waits 20 times its duration instead.
	refreshInterval = 5 * time.Second
	// minRefreshInterval is the time after a refresh during which requests for an early refresh are ignored.
	minRefreshInterval = 200 * time.Millisecond
	// defaultMetadataTimeout is how long the watcher waits for a response before it considers the node unreachable.
	defaultMetadataTimeout = 15 * time.Second
	// connectTimeout bounds dialling, the TLS handshake and SASL authentication together.
	connectTimeout = 10 * time.Second
	// minBackoff and maxBackoff bound the time between two attempts to reconnect to an unreachable node.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 2 * time.Second

	// waitLogInterval is how often [Cluster.Await] checks for a new connection error to log.
	waitLogInterval = 2 * time.Second

	// maxConcurrentDials bounds the number of connections that are being set up at the same time.
	maxConcurrentDials = 64
	// maxPipelinedBytes is the total size of pending requests above which no request is pipelined. The rest of
	// [MaxPendingBytes] is reserved for clients that have no request in flight.
	maxPipelinedBytes = MaxPendingBytes / 4
)

// MaxPendingBytes bounds the bytes of the requests that are being sent or wait for a response.
const MaxPendingBytes = 256 << 20

// Features in ApiVersions responses. EngineFeature identifies a brokerlab engine. MetadataLogFeature identifies an
// engine that serves only the metadata log.
const (
	EngineFeature      = "brokerlab.engine"
	MetadataLogFeature = "brokerlab.metadata"
)

// EngineVersion is the version of [EngineFeature] that the engine has.
const EngineVersion = 2

// clusterView describes the upstream cluster while the broker's node is reachable. It is immutable once it is
// published.
type clusterView struct {
	address        string // the host:port of the upstream node that has the broker's node ID
	otherAddresses []string
	clusterID      string
	nodeIDs        []int32
	isKafka        bool
}

// setNodes sets nodeIDs and otherAddresses from a Metadata response. It returns the address of ownNodeID, or "" if that
// node is not listed.
func (v *clusterView) setNodes(metadata *kmsg.MetadataResponse, ownNodeID int32) (address string) {
	v.nodeIDs, v.otherAddresses = nil, nil
	for _, b := range metadata.Brokers {
		v.nodeIDs = append(v.nodeIDs, b.NodeID)
		hostPort := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		if b.NodeID == ownNodeID {
			address = hostPort
		} else {
			v.otherAddresses = append(v.otherAddresses, hostPort)
		}
	}
	slices.Sort(v.nodeIDs)
	return address
}

// Cluster is the [link.Backend] for an upstream cluster. One goroutine, the watcher, finds the node with the broker's
// node ID, tracks API versions, topics and addresses, and detects when the node becomes unreachable. Requests then fail
// immediately.
type Cluster struct {
	nodeID int32
	config *Config
	log    *slog.Logger
	panics *panics.Handler
	// onVersions and onTopics are the callbacks of the [Observer].
	onVersions func(*kmsg.ApiVersionsResponse)
	onTopics   func(*kmsg.MetadataResponse)

	view atomic.Pointer[clusterView] // nil while the node is unreachable
	// lastView is the latest view, which is kept during an outage. It is nil until the first connection.
	lastView        atomic.Pointer[clusterView]
	lastError       atomic.Pointer[string]
	topics          atomic.Pointer[topicSnapshot] // the topics of the watcher's latest Metadata response
	liveNodes       atomic.Pointer[[]int32]       // see [Cluster.RecordLiveNodes]
	pendingBytes    atomic.Int64                  // total size of the requests that have no response yet
	dialSlots       chan struct{}
	requestBuffers  wire.Buffers
	responseBuffers wire.Buffers
	pipes           pipePool

	ctx            context.Context
	cancel         context.CancelFunc
	watcherDone    sync.WaitGroup
	firstConnected chan struct{} // closed when the node is reached for the first time
	refused        chan error    // receives the watcher's first [authorizerError]

	mu               sync.Mutex
	conns            map[*pooledConn]struct{}
	waiters          map[*waiter]struct{}
	connsClosed      sync.WaitGroup // counts the open connections, so that Close can wait for them
	closed           bool
	idleWatcherConn  *wireConn // the watcher's connection while it waits for the next refresh, otherwise nil
	lastRefresh      time.Time
	refreshDuration  time.Duration // how long the last refresh took
	refreshRequested bool          // set once RequestRefresh has woken the watcher, so that further calls do nothing
}

var _ link.Backend = (*Cluster)(nil)

// Observer receives the upstream cluster's API versions and topics. Each time the watcher has connected to the node,
// both callbacks run before requests are accepted. Topics also runs after each refresh, and with other nodes' metadata
// during an outage. For Apache Kafka, Versions runs after each refresh too.
type Observer struct {
	Versions func(*kmsg.ApiVersionsResponse)
	Topics   func(*kmsg.MetadataResponse)
}

// Start starts connecting to node nodeID of the cluster in the background. The Cluster runs until Close, even if ctx
// ends.
func Start(
	ctx context.Context, nodeID int32, config *Config, log *slog.Logger, handler *panics.Handler, observer Observer,
) *Cluster {
	cl := &Cluster{
		nodeID: nodeID, config: config, log: log, panics: handler, onVersions: observer.Versions,
		onTopics:  observer.Topics,
		dialSlots: make(chan struct{}, maxConcurrentDials), firstConnected: make(chan struct{}),
		refused: make(chan error, 1), conns: map[*pooledConn]struct{}{},
	}
	cl.liveNodes.Store(new([]int32))
	cl.ctx, cl.cancel = context.WithCancel(context.WithoutCancel(ctx))
	cl.watcherDone.Go(cl.watch)
	return cl
}

// IsKafka reports whether the cluster is Apache Kafka rather than a brokerlab engine. Like ClusterID and NodeIDs, it
// may be called only after [Cluster.Await] has succeeded.
func (cl *Cluster) IsKafka() bool { return cl.lastView.Load().isKafka }

// ClusterID returns the cluster's ID.
func (cl *Cluster) ClusterID() string { return cl.lastView.Load().clusterID }

// NodeIDs returns the sorted IDs of the nodes that were last seen.
func (cl *Cluster) NodeIDs() []int32 { return slices.Clone(cl.lastView.Load().nodeIDs) }

// Available returns nil while the node is reachable. Otherwise it returns [link.ErrUnavailable], wrapped with the
// reason.
func (cl *Cluster) Available() error {
	if cl.view.Load() != nil {
		return nil
	}
	return fmt.Errorf("%w: %s", link.ErrUnavailable, cl.unavailableReason())
}

// OpenConns returns the number of open pooled connections.
func (cl *Cluster) OpenConns() int {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return len(cl.conns)
}

// PendingBytes returns the size of the requests that have no response yet.
func (cl *Cluster) PendingBytes() int64 { return cl.pendingBytes.Load() }

// Await waits until the node has been reached once. It returns an error if ctx ends first, or if the node is refused
// because of [Config.RefuseAuthorizer]. Meanwhile it checks the latest connection error every waitLogInterval, and logs
// each new error.
func (cl *Cluster) Await(ctx context.Context) error {
	tick := time.NewTicker(waitLogInterval)
	defer tick.Stop()
	seeds := strings.Join(cl.config.Seeds, ",")
	loggedReason := ""
	for {
		select {
		case <-cl.firstConnected:
			return nil
		case err := <-cl.refused:
			return fmt.Errorf("%s: %w", seeds, err)
		case <-ctx.Done():
			return fmt.Errorf("reach node %d of the engine at %s: %s", cl.nodeID, seeds, cl.unavailableReason())
		case <-tick.C:
		}
		if reason := cl.unavailableReason(); reason != loggedReason {
			loggedReason = reason
			cl.log.Warn("waiting for the engine",
				slog.Int("node", int(cl.nodeID)), slog.String("at", seeds), slog.String("error", reason))
		}
	}
}

// unavailableReason returns the text of the watcher's latest connection error, or a placeholder if there has been none.
func (cl *Cluster) unavailableReason() string {
	if reason := cl.lastError.Load(); reason != nil {
		return *reason
	}
	return "no response yet"
}

// Open returns a connection to the broker's upstream node, or an error while that node is unreachable. The connection
// dials when it gets its first request. Open ignores its argument, because the nodes of Kafka and of a brokerlab engine
// forward requests to the controller themselves.
func (cl *Cluster) Open(bool) (link.Conn, error) {
	view := cl.view.Load()
	if view == nil {
		return nil, fmt.Errorf("%w: %s", link.ErrUnavailable, cl.unavailableReason())
	}
	conn := &pooledConn{cluster: cl, view: view}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.closed {
		return nil, link.ErrClosed
	}
	cl.conns[conn] = struct{}{}
	cl.connsClosed.Add(1)
	return conn, nil
}

// removeConn forgets a connection that has been closed, so that Close no longer waits for it.
func (cl *Cluster) removeConn(conn *pooledConn) {
	cl.mu.Lock()
	delete(cl.conns, conn)
	cl.mu.Unlock()
	cl.connsClosed.Done()
}

// Close fails the requests in flight, and waits until the watcher has exited and all connections are closed.
func (cl *Cluster) Close() error {
	cl.mu.Lock()
	cl.closed = true
	cl.mu.Unlock()
	cl.cancel()
	cl.wakeWaiters()
	cl.wakeWatcher()
	cl.watcherDone.Wait()
	cl.closeConns(link.ErrClosed)
	cl.connsClosed.Wait()
	cl.pipes.close()
	return nil
}

// closeConns closes every pooled connection. Their requests in flight fail with err.
func (cl *Cluster) closeConns(err error) {
	cl.mu.Lock()
	conns := make([]*pooledConn, 0, len(cl.conns))
	for conn := range cl.conns {
		conns = append(conns, conn)
	}
	cl.mu.Unlock()
	for _, conn := range conns {
		conn.closeWithError(err)
	}
}

// RequestRefresh makes the watcher refresh the metadata now. It does nothing if the watcher is busy, or if the last
// refresh was less than minRefreshInterval ago.
func (cl *Cluster) RequestRefresh() {
	cl.mu.Lock()
	due := cl.idleWatcherConn != nil && !cl.refreshRequested && time.Since(cl.lastRefresh) >= minRefreshInterval
	cl.refreshRequested = cl.refreshRequested || due
	cl.mu.Unlock()
	if due {
		cl.wakeWatcher()
	}
}

// RefreshForUnknownTopic calls [Cluster.RequestRefresh] for a client that named an unknown topic. Any client can make
// up such names, and a refresh is expensive in a large cluster. The call is therefore skipped if the last refresh was
// too recent: less than ten times its own duration ago.
func (cl *Cluster) RefreshForUnknownTopic() {
	const intervalFactor = 10
	cl.mu.Lock()
	tooSoon := time.Since(cl.lastRefresh) < intervalFactor*cl.refreshDuration
	cl.mu.Unlock()
	if !tooSoon {
		cl.RequestRefresh()
	}
}

// wakeWatcher interrupts the watcher's wait for the next refresh. The watcher waits in a read, so an expired read
// deadline wakes it.
func (cl *Cluster) wakeWatcher() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.idleWatcherConn != nil {
		_ = cl.idleWatcherConn.conn.SetReadDeadline(time.Now())
	}
}

// watch is the watcher goroutine. It connects to the node, refreshes the metadata until that fails, and reconnects with
// exponential backoff, until the Cluster is closed.
func (cl *Cluster) watch() {
	defer cl.panics.Stop()
	backoff := minBackoff
	for cl.ctx.Err() == nil {
		c, err := cl.connectToNode()
		if err == nil {
			backoff = minBackoff
			err = cl.refreshLoop(c)
			_ = c.conn.Close()
		}
		if cl.ctx.Err() != nil {
			return
		}
		cl.markUnavailable(err)
		select {
		case <-cl.ctx.Done():
		case <-time.After(backoff):
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// markUnavailable records err, fails the requests in flight, and makes new requests fail immediately.
func (cl *Cluster) markUnavailable(err error) {
	reason := err.Error()
	previous := cl.lastError.Swap(&reason)
	if refusal, ok := errors.AsType[*authorizerError](err); ok && link.Deref(previous) != reason {
		cl.reportRefusal(refusal)
	}
	if cl.view.Swap(nil) != nil {
		cl.log.Warn("the engine cannot be reached", slog.Int("node", int(cl.nodeID)), slog.Any("error", err))
		cl.closeConns(fmt.Errorf("%w: %s", link.ErrUnavailable, reason))
	}
}

// connectToNode returns a connection to the broker's upstream node. It calls connectVia with the node's last address,
// the seeds and the other nodes' addresses, until one call succeeds.
func (cl *Cluster) connectToNode() (*wireConn, error) {
	addresses := cl.config.Seeds
	if lastView := cl.lastView.Load(); lastView != nil {
		addresses = slices.Concat([]string{lastView.address}, addresses, lastView.otherAddresses)
		addresses = link.Distinct(addresses, link.Identity)
	}
	earlierNodes := cl.liveNodes.Load()
	var errs []error
	for _, address := range addresses {
		c, err := cl.connectVia(address)
		if err == nil {
			return c, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", address, err))
	}
	// If no node has listed the live ones, forget them: others may return at addresses that this broker does not try.
	cl.liveNodes.CompareAndSwap(earlierNodes, new([]int32))
	return nil, errors.Join(errs...)
}

// connectVia requests the metadata from address, looks up the broker's upstream node in the response, and returns a
// connection to that node. On success it marks the cluster as available. It fails if [Cluster.inspectNode] does, or
// if the cluster ID has changed since the last connection.
func (cl *Cluster) connectVia(address string) (_ *wireConn, err error) {
	conn, err := cl.connect(cl.ctx, address)
	if err != nil {
		return nil, err
	}
	defer func() {
		// conn is nil if dialling the broker's node failed; the first connection has then been closed already
		if err != nil && conn != nil {
			_ = conn.conn.Close()
		}
	}()
	versions, metadata, err := cl.inspectNode(conn)
	if err != nil {
		return nil, err
	}
	view := clusterView{clusterID: link.Deref(metadata.ClusterID)}
	view.address = view.setNodes(metadata, cl.nodeID)
	lastView := cl.lastView.Load()
	if lastView != nil {
		if lastView.clusterID != view.clusterID {
			return nil, fmt.Errorf("the cluster ID is %s, but was %s", view.clusterID, lastView.clusterID)
		}
		cl.updateTopics(metadata) // keep the leaders current, even if the broker's own node is down
	}
	if view.address == "" {
		return nil, fmt.Errorf("the cluster has no node %d, only %d: node.id must match one of its nodes",
			cl.nodeID, view.nodeIDs)
	}
	if view.address != address {
		_ = conn.conn.Close()
		if conn, err = cl.connect(cl.ctx, view.address); err != nil {
			return nil, fmt.Errorf("node %d at %s: %w", cl.nodeID, view.address, err)
		}
		if versions, metadata, err = cl.inspectNode(conn); err != nil {
			return nil, fmt.Errorf("node %d at %s: %w", cl.nodeID, view.address, err)
		}
	}
	view.isKafka = !hasFeature(versions, EngineFeature)
	cl.markAvailable(&view, versions, metadata)
	return conn, nil
}

// inspectNode returns the API versions and the metadata of the node at a new connection. It fails if the node serves
// only the metadata log, or has an authorizer that the broker must not bypass.
func (cl *Cluster) inspectNode(c *wireConn) (*kmsg.ApiVersionsResponse, *kmsg.MetadataResponse, error) {
	versions, err := cl.requestAPIVersions(c)
	if err != nil {
		return nil, nil, err
	}
	if hasFeature(versions, MetadataLogFeature) {
		return nil, nil, errors.New("this address serves only the metadata log: use it for metadata.bootstrap.servers")
	}
	err = cl.checkAuthorizer(c, versions)
	if err != nil {
		return nil, nil, err
	}
	metadata, err := cl.requestMetadata(c)
	return versions, metadata, err
}

// hasFeature reports whether an ApiVersions response lists a supported feature.
func hasFeature(versions *kmsg.ApiVersionsResponse, feature string) bool {
	return slices.ContainsFunc(versions.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == feature
	})
}

// markAvailable notifies the observer, publishes view so that requests are accepted, and wakes the waiters.
func (cl *Cluster) markAvailable(
	view *clusterView, versions *kmsg.ApiVersionsResponse, metadata *kmsg.MetadataResponse,
) {
	cl.onVersions(versions)
	cl.updateTopics(metadata)
	connectedBefore := cl.lastView.Swap(view) != nil
	previous := cl.view.Swap(view)
	cl.wakeWaiters()
	switch {
	case !connectedBefore:
		close(cl.firstConnected)
		fallthrough
	case previous == nil:
		cl.log.Info("connected to the engine", slog.Int("node", int(cl.nodeID)), slog.String("address", view.address),
			slog.String("cluster_id", view.clusterID), slog.Bool("kafka", view.isKafka))
	case previous.address != view.address:
		cl.log.Info("the engine's node has moved",
			slog.Int("node", int(cl.nodeID)), slog.String("address", view.address))
	}
}

// refreshLoop refreshes the topics, nodes and features periodically and on request. It returns an error when the node
// is unreachable or has moved, or when the Cluster is closed.
func (cl *Cluster) refreshLoop(c *wireConn) error {
	interval := refreshInterval
	for {
		if err := cl.waitForRefresh(c, interval); err != nil {
			return err
		}
		start := time.Now()
		metadata, err := cl.requestMetadata(c)
		if err != nil {
			return err
		}
		elapsed := time.Since(start)
		cl.mu.Lock()
		cl.refreshDuration = elapsed
		cl.mu.Unlock()
		const intervalFactor = 20 // so that slow refreshes take only a small part of the node's time
		interval = max(refreshInterval, intervalFactor*elapsed)
		cl.updateTopics(metadata)
		if err := cl.updateNodes(metadata); err != nil {
			return err
		}
		if err := cl.refreshFeatures(c); err != nil {
			return err
		}
	}
}

// refreshFeatures passes a new ApiVersions response to the observer if the cluster is Apache Kafka, whose feature
// levels change without a restart.
func (cl *Cluster) refreshFeatures(c *wireConn) error {
	if !cl.IsKafka() {
		return nil
	}
	versions, err := cl.requestAPIVersions(c)
	if err != nil {
		return err
	}
	cl.onVersions(versions)
	return nil
}

// updateTopics passes the topics of a Metadata response to the observer, and caches them and the live nodes.
func (cl *Cluster) updateTopics(metadata *kmsg.MetadataResponse) {
	cl.RecordLiveNodes(metadata)
	cl.onTopics(metadata)
	cl.topics.Store(newTopicSnapshot(metadata.Topics))
}

// updateNodes records the nodes of a Metadata response in cl.lastView. It returns an error instead if the broker's
// upstream node has a new address.
func (cl *Cluster) updateNodes(metadata *kmsg.MetadataResponse) error {
	view := *cl.view.Load()
	address := view.setNodes(metadata, cl.nodeID)
	if address != "" && address != view.address {
		return fmt.Errorf("node %d has moved to %s", cl.nodeID, address)
	}
	last := cl.lastView.Load()
	if !slices.Equal(view.nodeIDs, last.nodeIDs) || !slices.Equal(view.otherAddresses, last.otherAddresses) {
		cl.lastView.Store(&view)
	}
	return nil
}

// waitForRefresh waits until interval has passed or wakeWatcher is called. It waits by reading from c with a deadline,
// so it returns an error as soon as the node closes the connection.
func (cl *Cluster) waitForRefresh(c *wireConn, interval time.Duration) error {
	cl.mu.Lock()
	cl.lastRefresh = time.Now()
	cl.idleWatcherConn, cl.refreshRequested = c, false
	err := c.conn.SetReadDeadline(cl.lastRefresh.Add(interval))
	cl.mu.Unlock()
	if err == nil && cl.ctx.Err() == nil {
		_, err = c.reader.Peek(1)
	}
	cl.mu.Lock()
	cl.idleWatcherConn = nil
	cl.mu.Unlock()
	var netErr net.Error
	switch {
	case cl.ctx.Err() != nil:
		return cl.ctx.Err()
	case err == nil:
		return errors.New("the engine sent an unexpected response")
	case errors.As(err, &netErr) && netErr.Timeout():
		return nil
	}
	return fmt.Errorf("the engine closed the connection: %w", err)
}

// requestMetadata requests all nodes and topics on the watcher's connection.
func (cl *Cluster) requestMetadata(c *wireConn) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.AllowAutoTopicCreation = c.metadataVersion, false
	resp, err := cl.watcherRequest(c, req)
	if err != nil {
		return nil, fmt.Errorf("request topics: %w", err)
	}
	metadata, _ := resp.(*kmsg.MetadataResponse)
	return metadata, nil
}

// The range of Metadata versions that the watcher uses. Version 10, from Kafka 2.8, is the first with topic IDs.
const (
	minMetadataVersion = 10
	maxMetadataVersion = 12
)

// requestAPIVersions returns a node's ApiVersions response and sets c.metadataVersion. It tries version 4 first, which
// lists all features and which Kafka supports since 3.9, and falls back to versions 3 and 0. It fails if the node is
// too old to have topic IDs.
func (cl *Cluster) requestAPIVersions(c *wireConn) (*kmsg.ApiVersionsResponse, error) {
	for _, version := range []int16{4, 3, 0} {
		req := kmsg.NewPtrApiVersionsRequest()
		req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = version, "brokerlab", "1"
		resp, err := cl.watcherRequest(c, req)
		if err != nil {
			return nil, fmt.Errorf("request API versions: %w", err)
		}
		versions, _ := resp.(*kmsg.ApiVersionsResponse)
		switch versions.ErrorCode {
		case 0:
			for _, k := range versions.ApiKeys {
				if k.ApiKey == kmsg.Metadata.Int16() {
					c.metadataVersion = min(maxMetadataVersion, k.MaxVersion)
				}
			}
			if c.metadataVersion < minMetadataVersion {
				return nil, errors.New("the cluster has no topic IDs: Kafka 2.8 or later is required")
			}
			return versions, nil
		case kerr.UnsupportedVersion.Code: // try the next version
		default:
			return nil, fmt.Errorf("request API versions: %w", kerr.ErrorForCode(versions.ErrorCode))
		}
	}
	return nil, errors.New("request API versions: no common version")
}

// watcherRequest sends one request on the watcher's connection, with the metadata timeout. It re-authenticates first if
// necessary.
func (cl *Cluster) watcherRequest(c *wireConn, req kmsg.Request) (kmsg.Response, error) {
	timeout := cmp.Or(cl.config.MetadataTimeout, defaultMetadataTimeout)
	if err := c.conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	// Closing the Cluster interrupts the request.
	stop := context.AfterFunc(cl.ctx, func() { _ = c.conn.SetDeadline(time.Now()) })
	defer stop()
	if c.needsReauthentication() {
		if err := cl.authenticate(cl.ctx, c); err != nil {
			return nil, err
		}
	}
	return c.roundTrip(req)
}
