package broker

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// shutdownTimeout is the longest time that [Broker.Serve] waits for the broker to shut down.
const shutdownTimeout = 10 * time.Second

// defaultFetchMaxBytes is Kafka's default of fetch.max.bytes.
const defaultFetchMaxBytes = 55 << 20

// Broker is a Kafka broker. [New] acquires its resources, [Broker.Serve] serves clients, and [Broker.Shutdown]
// releases the resources. Its methods are safe for concurrent use.
type Broker struct {
	cfg     *Config
	log     *slog.Logger
	panics  *panics.Handler
	kernel  KernelSource // nil if kernel accounting is off
	created time.Time

	closeLog func() // makes log drop all later records

	// opens a slow kernel source; if it is not nil, New calls it and stores the result in the kernel field
	openKernel func() (KernelSource, error)
	startCtx   context.Context // the context given to WithStart, which is used only during New

	allowsUnapplied bool // see [WithUnappliedConfigs]

	connectionQuotas *quota.Connections
	ipOverrides      ipOverrides
	clientQuotas     api.ClientQuotas

	dir     *dataDir // nil without log.dirs
	meta    *metadata.Store
	engine  *engine.Engine
	network *network.Server
	policy  configpush.Policy // nil without client.config.policy.class.name
	api     *api.Server
	handler lateHandler
	metrics *metricsServer // nil without metrics.listener

	incarnation string // random ID of this run of the broker, sent with its registration
	// set once the broker has registered in a shared metadata log, and never cleared
	joined    atomic.Bool
	listeners atomic.Pointer[[]*boundListener] // the current listeners; a config change replaces the whole slice
	sasl      *sasl.Server
	serving   atomic.Bool
	ready     chan struct{}
	stop      chan struct{}
	stopOnce  sync.Once
	stopped   chan struct{}
	closeErr  error // the result of Broker.close; written before the stopped channel is closed
}

// boundListener is a listener's configuration together with the address of its socket. A config change replaces it with
// a new boundListener instead of modifying it. The old and the new value share the pointer in the tls field, from which
// the network server reads the current TLS configuration.
type boundListener struct {
	*ListenerConfig
	bound netip.AddrPort
	// advertised is the address that clients are given. [Broker.publishListeners] fills it in for a new listener.
	advertised api.Endpoint
	tls        *atomic.Pointer[tls.Config]
	nextTLS    *tls.Config // the TLS configuration that reconfiguration.commit stores in the tls field
}

// Option is an optional setting for [New].
type Option func(*Broker)

// WithKernel makes the broker use src to count its sockets in the kernel. The broker closes src when it shuts down.
func WithKernel(src KernelSource) Option { return func(b *Broker) { b.kernel = src } }

// WithKernelFrom is like [WithKernel], for a source that is slow to open. [New] calls the open function concurrently
// with opening the engine and the metadata log, and fails if the function returns an error.
func WithKernelFrom(open func() (KernelSource, error)) Option {
	return func(b *Broker) { b.openKernel = open }
}

// WithStart makes [New] stop waiting for a remote engine or metadata log when ctx ends.
func WithStart(ctx context.Context) Option { return func(b *Broker) { b.startCtx = ctx } }

// WithLog sets the broker's logger, which gets no record after a shutdown has completed.
// By default the broker logs nothing.
func WithLog(log *slog.Logger) Option { return func(b *Broker) { b.log = log } }

// New creates a broker. It locks and reads the data directory and binds every listener, but no client is served until
// [Broker.Serve] is called. If New fails, it leaves no socket, lock or goroutine behind.
func New(cfg *Config, opts ...Option) (*Broker, error) {
	b := &Broker{
		cfg: cfg, log: slog.New(slog.DiscardHandler), created: time.Now(), incarnation: metadata.RandomUUID(),
		startCtx: context.Background(),
		ready:    make(chan struct{}), stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	for _, o := range opts {
		o(b)
	}
	b.log, b.closeLog = closableLog(b.log)
	b.panics = panics.New(b.log)
	if err := b.open(); err != nil {
		defer b.closeLog()
		return nil, errors.Join(err, b.close(context.Background()))
	}
	return b, nil
}

// open acquires the broker's resources: the kernel source, the data directory, the engine, the metadata log and the
// listeners. It first logs the configuration's warnings and sets up the quotas. If open fails, the caller must call
// [Broker.close] to release the resources acquired so far.
func (b *Broker) open() error {
	if b.cfg.KernelAccounting == "require" && b.kernel == nil && b.openKernel == nil {
		return errNoKernelSource
	}
	for _, warning := range b.cfg.Warnings {
		b.log.Warn("configuration", slog.String("warning", warning))
	}
	if len(b.cfg.Ignored) > 0 {
		b.log.Info("properties of Kafka that have no use here",
			slog.String("properties", strings.Join(b.cfg.Ignored, ", ")))
	}
	b.ipOverrides = ipOverrides{
		text:      b.cfg.Properties[dynamicconfig.PerIPOverrides],
		addresses: b.cfg.PerIPOverrides,
	}
	limits := b.cfg.quotaConfig(b.cfg.Properties, nil, b.ipOverrides) // no listener is bound yet
	b.connectionQuotas = quota.New(b.cfg.Window, limits)
	b.clientQuotas = api.NewClientQuotas(b.cfg.Window)
	ctx, cancel := context.WithTimeout(b.startCtx, cmp.Or(b.cfg.StartTimeout, defaultStartTimeout))
	defer cancel()
	var wg sync.WaitGroup
	var kernelErr error
	if b.openKernel != nil {
		wg.Go(func() {
			if b.kernel, kernelErr = b.openKernel(); kernelErr != nil {
				// openKernel may return a typed nil pointer with its error, which would make the interface non-nil
				b.kernel = nil
			}
		})
	}
	clusterID, err := b.openStores(ctx)
	wg.Wait()
	if openErr := errors.Join(err, kernelErr); openErr != nil {
		return openErr
	}
	if unappliedErr := b.checkUnapplied(ctx); unappliedErr != nil {
		return unappliedErr
	}
	if b.isProxy() {
		if accessErr := b.checkAllowEveryone(ctx); accessErr != nil {
			return accessErr
		}
		b.warnOfKafkaConfigs()
	}
	return b.openListeners(ctx, clusterID)
}

// openDir locks the data directory, if there is one, and returns the cluster ID. knownClusterID is the ID from
// cluster.id or from a remote engine. If knownClusterID is empty, openDir uses the ID stored in the directory or
// generates one.
func (b *Broker) openDir(knownClusterID string) (clusterID string, err error) {
	if len(b.cfg.LogDirs) == 0 {
		switch {
		case b.cfg.Engine == nil:
			b.log.Info("log.dirs is not set: topics, records and metadata are lost when the broker stops")
		case b.cfg.Metadata == nil:
			b.log.Info("no log.dirs and no remote metadata log: ACLs, users, configs and quotas are lost when the broker stops")
		}
		return cmp.Or(knownClusterID, metadata.RandomUUID()), nil
	}
	if len(b.cfg.LogDirs) > 1 {
		if orderErr := checkDataIsInFirst(b.cfg.LogDirs); orderErr != nil {
			return "", orderErr
		}
		b.log.Warn("only the first of log.dirs is used", slog.Any("log_dirs", b.cfg.LogDirs))
	}
	b.dir, err = openDataDir(b.cfg.LogDirs[0], knownClusterID, b.cfg.NodeID)
	if err != nil {
		return "", err
	}
	return b.dir.clusterID, nil
}

// openStores opens the data directory, the engine and the metadata log, and returns the cluster ID. A remote engine is
// opened first, because it determines the cluster ID.
func (b *Broker) openStores(ctx context.Context) (clusterID string, err error) {
	if b.cfg.Engine != nil {
		if clusterID, err = b.connectRemoteEngine(ctx); err != nil {
			return "", err
		}
		if clusterID, err = b.openDir(clusterID); err != nil {
			return "", err
		}
		return clusterID, b.openMetadata(ctx, clusterID)
	}
	if clusterID, err = b.openDir(b.cfg.ClusterID); err != nil {
		return "", err
	}
	if metadataErr := b.openMetadata(ctx, clusterID); metadataErr != nil {
		return "", metadataErr
	}
	b.engine, err = engine.Open(ctx, engine.Options{
		Dir: b.dir.subdir("data"), NodeID: b.cfg.NodeID, ClusterID: clusterID, SyncWrites: b.cfg.SyncWrites,
		DefaultPartitions: int(b.cfg.NumPartitions), BrokerConfigs: b.cfg.Properties, Dynamic: b.storedConfigs(),
		Log: b.log, Panics: b.panics,
	})
	if err != nil {
		return "", fmt.Errorf("open topics: %w", err)
	}
	return clusterID, nil
}

// openMetadata opens the metadata log, which is either private to this broker or shared in a remote cluster.
func (b *Broker) openMetadata(ctx context.Context, clusterID string) error {
	level, err := newClusterLevel(b.cfg.MetadataVersion)
	if err != nil {
		return err
	}
	minInSyncReplicas := dynamicconfig.Values(b.cfg.Properties).Get("min.insync.replicas")
	options := metadata.Options{
		NodeID: b.cfg.NodeID, ClusterID: clusterID, Log: b.log, Panics: b.panics, Supported: b.cfg.supportedLevels(),
		Bootstrap:     api.Bootstrap(level, minInSyncReplicas),
		QuotasChanged: b.applyQuotas, Changed: b.imageChanged,
	}
	if b.isProxy() { // the other features and min.insync.replicas are Kafka's
		options.Bootstrap = []metadata.Record{metadata.SetFeature{Name: feature.MetadataVersion, Level: level}}
	}
	if b.cfg.Metadata == nil {
		options.Dir = b.dir.subdir("metadata")
	} else {
		options.Remote = b.cfg.remoteMetadataLog()
		options.Remote.IsKafka = b.hasMetadataLogInKafka()
	}
	if b.meta, err = metadata.Open(ctx, options); err != nil {
		return fmt.Errorf("open metadata: %w", err)
	}
	return nil
}

// applyQuotas applies the per-IP connection rates and the client quotas that the changed entities have in an image.
func (b *Broker) applyQuotas(image *metadata.Image, changed []metadata.Entity) {
	b.applyIPRates(image, changed)
	b.clientQuotas.Apply(image, changed)
}

// newClusterLevel returns the feature level of the named metadata.version, with which a new cluster starts. An empty
// name selects Kafka 4.4's default, the latest level.
func newClusterLevel(name string) (int16, error) {
	if name == "" {
		return feature.Latest, nil
	}
	return feature.Parse(name)
}

// storedConfigs returns the dynamic broker configs that are stored in the metadata log.
func (b *Broker) storedConfigs() engine.DynamicConfigs {
	image := b.meta.Image()
	return engine.DynamicConfigs{
		ClusterWide: image.Configs(metadata.Resource{Type: metadata.ResourceBroker}),
		PerBroker: image.Configs(metadata.Resource{
			Type: metadata.ResourceBroker, Name: strconv.Itoa(int(b.cfg.NodeID)),
		}),
	}
}

// openListeners creates the network, SASL and API servers and the config push policy, if one is set. It then binds the
// Kafka listeners and, if metrics.listener is set, the metrics listener.
func (b *Broker) openListeners(ctx context.Context, clusterID string) error {
	b.network = network.New(network.Options{
		NodeID: b.cfg.NodeID, Handler: &b.handler, Log: b.log, Panics: b.panics, Subject: keystore.DistinguishedName,
		BeforeListen: b.watchListener, Limits: b.connectionQuotas, Fenced: b.isFencedOn,
	})
	b.listeners.Store(&[]*boundListener{})
	keys := protocol.DefaultKeys()
	if b.cfg.ListClientConnectionsKey != 0 {
		keys.ListClientConnections = b.cfg.ListClientConnectionsKey
	}
	if b.cfg.PushConfigKey != 0 {
		keys.PushConfig = b.cfg.PushConfigKey
	}
	if err := api.CheckKeys(keys); err != nil {
		return err
	}
	var err error
	if b.policy, err = b.openPolicy(); err != nil {
		return err
	}
	b.sasl = b.newSASLServer()
	options := api.Options{
		NodeID: b.cfg.NodeID, ClusterID: clusterID, Rack: b.cfg.Rack,
		Engine: b.engine, Metadata: b.meta, SASL: b.sasl, Hidden: b.cfg.isHiddenTopic,
		SupportedLevel: b.cfg.SupportedLevel,
		Connections:    b.network.Connections, Closed: b.network.ClosedConnections, Counts: b.network.Counts,
		AcceptQueue: b.network.AcceptQueue, Limits: b.connectionQuotas, Unsent: b.network.Unsent, Log: b.log,
		Panics: b.panics, Quotas: b.clientQuotas, ConfigPolicy: b.policy,
		ConfigPolicyTimeout: b.cfg.ConfigPolicyTimeout,
		Workers:             b.cfg.NumIOThreads, Queued: b.cfg.QueuedRequests,
		FetchMaxBytes: cmp.Or(b.cfg.FetchMaxBytes, defaultFetchMaxBytes), FailedAuthDelay: b.cfg.FailedAuthDelay,
		AutoCreateTopics: b.cfg.AutoCreateTopics, NumPartitions: b.cfg.NumPartitions,
		DisableTopicDeletion: b.cfg.DisableTopicDeletion, AllowUnenforcedQuotas: b.cfg.AllowUnenforcedQuotas,
		Replication: b.cfg.DefaultReplicationFactor,
		OwnAPIs:     b.cfg.APIsEnabled, Keys: keys,
		Properties: api.Properties{
			Static:         b.cfg.Properties,
			InterBroker:    b.cfg.InterBrokerListener,
			Fixed:          isBrokerlabOnlyProperty,
			AppliedByProxy: b.cfg.isAppliedByProxy,
			Prepare:        b.prepareReconfiguration,
		},
	}
	if b.cfg.Authorizer != "" {
		options.Authorizer = b.newAuthorizer()
		options.AuthorizerLog = b.log.With(slog.String("logger", "kafka.authorizer.logger"))
	}
	if b.kernel != nil {
		options.Kernel = kernelAdapter{source: b.kernel, listenerNames: b.listenerNames}
	}
	b.api = api.New(ctx, options)
	b.handler.server.Store(b.api)
	b.connectPolicyObserver()
	if bindErr := b.listenAll(); bindErr != nil { //nolint:contextcheck // binding does not block, so listenAll takes no context
		return bindErr
	}
	if b.cfg.MetricsListener == "" {
		return nil
	}
	b.metrics, err = listenMetrics(ctx, b.cfg.MetricsListener, b)
	return err
}

// newAuthorizer returns an authorizer that uses the ACLs of the metadata log. If metadata.version is below 4.4-IV1, it
// warns of ACLs whose host contains a slash: such a host used to match no client, and this broker treats it as a CIDR
// range.
func (b *Broker) newAuthorizer() *acl.Authorizer {
	authorizer := &acl.Authorizer{
		Index: b.meta.ACLs(), AllowEveryone: b.cfg.AllowEveryone, SuperUsers: map[string]struct{}{},
	}
	for _, user := range b.cfg.SuperUsers {
		authorizer.SuperUsers[user] = struct{}{}
	}
	level := b.meta.Image().Feature(feature.MetadataVersion)
	if level >= feature.CIDR {
		return authorizer
	}
	const maxWarnings = 20
	cidrACLs := 0
	for binding := range authorizer.Index.All() {
		if !acl.IsCIDR(binding.Host) {
			continue
		}
		cidrACLs++
		if cidrACLs <= maxWarnings {
			b.log.Warn("an ACL from before metadata.version 4.4-IV1 has a slash in its host: it matched no client then, and is a CIDR range now",
				slog.String("acl", binding.String()), slog.String("metadata_version", feature.Name(level)))
		}
	}
	if cidrACLs > maxWarnings {
		b.log.Warn("more ACLs have a slash in their host", slog.Int("acls", cidrACLs-maxWarnings))
	}
	return authorizer
}

// listenAll binds the listeners of the static configuration and applies their limits. It then starts the API server,
// which applies the stored dynamic configs.
func (b *Broker) listenAll() error {
	initial := &reconfiguration{broker: b}
	for i := range b.cfg.Listeners {
		if err := initial.addListener(b.cfg.Listeners[i]); err != nil {
			initial.discard()
			return err
		}
	}
	initial.planLimits(api.Alteration{}, b.cfg.Properties)
	initial.values = b.cfg.Properties
	finish := initial.commit()
	finish()
	b.api.Start()
	return nil
}

// advertisedAddress returns the host and port that are advertised to the clients of a listener. The port defaults to
// the bound port. The host defaults to the listener's host, or to the machine's name if that host is empty or a
// wildcard address.
func (b *Broker) advertisedAddress(ctx context.Context, l *boundListener) (host string, port int32) {
	host, port = l.AdvertisedHost, int32(l.AdvertisedPort)
	if port == 0 {
		port = int32(l.bound.Port())
	}
	if host == "" {
		host = l.Host
	}
	addr, err := netip.ParseAddr(host)
	isWildcard := err == nil && addr.IsUnspecified()
	if host == "" || isWildcard {
		host = b.hostName(ctx)
	}
	return host, port
}

// hostName returns the machine's host name, or "localhost" if that name does not resolve.
func (b *Broker) hostName(ctx context.Context) string {
	const lookupTimeout = 100 * time.Millisecond
	name, err := os.Hostname()
	if err == nil {
		lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		if _, err = resolver().LookupHost(lookupCtx, name); err == nil {
			return name
		}
	}
	b.log.Warn("cannot resolve the machine's host name: advertising localhost; set advertised.listeners",
		slog.String("host", name), slog.Any("error", err))
	return "localhost"
}

// newSASLServer returns a SASL server that looks up SCRAM users in the metadata image. Each listener's mechanisms and
// PLAIN users are set later, by [Broker.publishListeners].
func (b *Broker) newSASLServer() *sasl.Server {
	lookUpUser := func(mechanism, user string) (salt, storedKey, serverKey []byte, iterations int, ok bool) {
		credential, ok := b.meta.Image().Scram(user, mechanism)
		return credential.Salt, credential.StoredKey, credential.ServerKey, int(credential.Iterations), ok
	}
	return sasl.NewServer(sasl.Options{Scram: lookUpUser})
}

// Addr returns the address that the named listener is bound to, or the zero value if there is no such listener. The
// name must be spelled as in [ListenerConfig], in upper case.
func (b *Broker) Addr(listener string) netip.AddrPort {
	for _, l := range *b.listeners.Load() {
		if l.Name == listener {
			return l.bound
		}
	}
	return netip.AddrPort{}
}

// MetricsAddr returns the address that metrics.listener is bound to, or the zero value if it is not set.
func (b *Broker) MetricsAddr() netip.AddrPort {
	if b.metrics == nil {
		return netip.AddrPort{}
	}
	return b.metrics.bound
}

// Ready returns a channel that is closed once the broker serves clients. The channel stays open if [Broker.Serve]
// returns without having served.
func (b *Broker) Ready() <-chan struct{} { return b.ready }

// Serve registers the broker in the shared metadata log, if there is one, and then serves clients. It runs until ctx
// ends, [Broker.Shutdown] is called or the broker fails. It then shuts the broker down, and waits for up to ten seconds
// for its resources to be released. Call it only once.
//
// It returns an error if the broker could not register, could not keep running or did not shut down cleanly.
func (b *Broker) Serve(ctx context.Context) error {
	b.serving.Store(true)
	if err := b.join(ctx); err != nil || ctx.Err() != nil {
		shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		return errors.Join(err, b.shutdown(shutdownCtx))
	}
	b.network.Start() //nolint:contextcheck // Shutdown stops the network server, so it needs no context
	if b.metrics != nil {
		b.metrics.start()
	}
	listenerURLs := make([]string, 0, len(*b.listeners.Load()))
	for _, l := range *b.listeners.Load() {
		listenerURLs = append(listenerURLs, fmt.Sprintf("%s://%s", l.Name, l.bound))
	}
	b.log.InfoContext(ctx, "started",
		slog.Int("node_id", int(b.cfg.NodeID)), slog.String("cluster_id", b.api.ClusterID()),
		slog.String("listeners", strings.Join(listenerURLs, ",")), slog.Duration("took", time.Since(b.created)))
	var storeWatcher sync.WaitGroup
	defer storeWatcher.Wait()
	if b.cfg.StoreWatch > 0 {
		initialStoreStates := b.allStoreStates()
		storeWatcher.Go(func() { b.watchStores(initialStoreStates) })
	}
	close(b.ready)

	var fatalErr error
	select {
	case <-ctx.Done():
		b.log.InfoContext(ctx, "shutting down")
	case <-b.stop:
		b.log.InfoContext(ctx, "shutting down")
	case <-b.panics.Failed():
		fatalErr = b.panics.Err()
		b.log.ErrorContext(ctx, "shutting down after a fatal error", slog.Any("error", fatalErr))
	case <-b.meta.Failed():
		fatalErr = fmt.Errorf("metadata: %w", b.meta.Err())
		b.log.ErrorContext(ctx, "shutting down: cannot follow the metadata log", slog.Any("error", fatalErr))
	}
	shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	return errors.Join(fatalErr, b.shutdown(shutdownCtx))
}

// Shutdown closes every connection with the reason "shutdown" and releases the broker's resources. Unless the data is
// kept in memory, every acknowledged write is preserved. If ctx ends first, Shutdown returns an error that wraps ctx's
// error, and the shutdown continues in the background. It may also be called on a broker that has never served.
func (b *Broker) Shutdown(ctx context.Context) error { return b.shutdown(ctx) }

// shutdown starts [Broker.close] in the background on the first call. Every call waits until the broker is closed or
// ctx ends.
func (b *Broker) shutdown(ctx context.Context) error {
	b.stopOnce.Do(func() {
		close(b.stop)
		go func() {
			b.closeErr = b.close(ctx)
			b.log.Info("shut down completed")
			b.closeLog()
			close(b.stopped)
		}()
	})
	select {
	case <-b.stopped:
		return b.closeErr
	case <-ctx.Done():
		return fmt.Errorf("shut down: %w", ctx.Err())
	}
}

// close removes the broker from its cluster and releases the resources that [Broker.open] has acquired so far.
// deadlineCtx limits only the wait for the config push policy, which may be third-party code. The engine and the
// metadata log are closed before that wait.
func (b *Broker) close(deadlineCtx context.Context) error {
	ctx := context.WithoutCancel(deadlineCtx)
	var errs []error
	if b.metrics != nil {
		errs = append(errs, b.metrics.close(ctx))
	}
	b.leave(ctx)
	if b.network != nil {
		errs = append(errs, b.network.Shutdown(ctx))
	}
	if b.api != nil {
		b.api.Close()
	}
	if b.engine != nil {
		errs = append(errs, b.engine.Close())
	}
	if b.meta != nil {
		errs = append(errs, b.meta.Close())
	}
	if b.kernel != nil {
		errs = append(errs, b.kernel.Close())
	}
	errs = append(errs, b.closePolicy(deadlineCtx), b.dir.unlock())
	return errors.Join(errs...)
}

// listenerNames returns the listeners' names, keyed by their bound addresses as [kernelAddr] normalizes them.
func (b *Broker) listenerNames() map[netip.AddrPort]string {
	names := map[netip.AddrPort]string{}
	for _, l := range *b.listeners.Load() {
		names[kernelAddr(l.bound)] = l.Name
	}
	return names
}
