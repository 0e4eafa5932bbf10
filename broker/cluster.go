package broker

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// The first three constants are Kafka's defaults of broker.heartbeat.interval.ms, broker.session.timeout.ms and
// initial.broker.registration.timeout.ms. Each applies if its field of [Config] is zero.
const (
	defaultHeartbeat    = 2 * time.Second
	defaultSession      = 9 * time.Second
	defaultStartTimeout = time.Minute
	// leaveTimeout limits how long a stopping broker tries to record its shutdown in the metadata log. If the record
	// cannot be written, the other brokers notice the missing heartbeats instead.
	leaveTimeout = 3 * time.Second
)

// supportedLevels returns the range of metadata.version levels that the broker supports.
func (c *Config) supportedLevels() metadata.Levels {
	return metadata.Levels{Min: feature.Minimum, Max: cmp.Or(c.SupportedLevel, feature.Latest)}
}

// remoteMetadataLog returns the connection settings of the shared metadata log. c.Metadata must not be nil.
func (c *Config) remoteMetadataLog() *metadata.Remote {
	return &metadata.Remote{
		Servers: c.Metadata.Servers, Topic: cmp.Or(c.MetadataTopic, DefaultMetadataTopic),
		Client: c.Metadata.Client.Options, HiddenPrefix: DefaultMetadataTopic,
	}
}

// connectRemoteEngine connects to the engine at engine.bootstrap.servers, sets b.engine, and returns the engine's
// cluster ID. It fails if cluster.id is set to a different ID, or if the broker would let clients bypass Kafka's ACLs
// or authentication. If the engine is Apache Kafka and also stores the metadata log, it warns of a session timeout that
// is too short for a leader election there.
func (b *Broker) connectRemoteEngine(ctx context.Context) (clusterID string, err error) {
	client := b.cfg.Engine.Client
	b.engine, err = engine.Open(ctx, engine.Options{
		NodeID: b.cfg.NodeID, Log: b.log, Panics: b.panics,
		Remote: &upstream.Config{
			Seeds: b.cfg.Engine.Servers, TLS: client.Security.TLS, SASL: client.SASL,
			Hidden: b.cfg.isHiddenTopic, OnVersionsChanged: b.engineChanged,
			RefuseAuthorizer: b.cfg.Authorizer == "",
		},
	})
	if err != nil {
		return "", fmt.Errorf("%s: %w", engineServersKey, err)
	}
	if b.isProxy() && b.cfg.sharesLoginByDefault() {
		return "", errSharedLogin
	}
	clusterID = b.engine.ClusterID()
	if id := b.cfg.ClusterID; id != "" && id != clusterID {
		return "", fmt.Errorf("cluster.id is %s, but the cluster at %s=%v is %s",
			id, engineServersKey, b.cfg.Engine.Servers, clusterID)
	}
	session := cmp.Or(b.cfg.Session, defaultSession)
	if b.hasMetadataLogInKafka() && session <= defaultSession {
		b.log.WarnContext(ctx, "broker.session.timeout.ms is too short for a leader election of the metadata topic: this broker may be fenced "+
			"briefly when a Kafka broker fails; use 30000",
			slog.Int64(sessionKey, session.Milliseconds()))
	}
	return clusterID, nil
}

// hasMetadataLogInKafka reports whether the broker is a proxy whose Kafka cluster also stores the metadata log.
func (b *Broker) hasMetadataLogInKafka() bool { return b.isProxy() && b.cfg.Metadata == b.cfg.Engine }

// engineChanged is called when the remote engine's API versions change. It updates the versions that the broker
// advertises. It does nothing before the API server is created.
func (b *Broker) engineChanged() {
	if apiServer := b.handler.server.Load(); apiServer != nil {
		apiServer.RefreshAPIs()
		b.log.Info("the engine's API versions changed: advertising the new versions")
	}
}

// imageChanged is called for each new metadata image. It notifies the API server, which applies changed broker configs.
// It does nothing before the API server is created.
func (b *Broker) imageChanged(*metadata.Image) {
	if apiServer := b.handler.server.Load(); apiServer != nil {
		apiServer.NotifyMetadataChanged()
	}
}

// registration returns the broker's entry for the metadata log. Other brokers use the entry to advertise this broker to
// their clients.
func (b *Broker) registration() metadata.Broker {
	levels := b.cfg.supportedLevels()
	entry := metadata.Broker{
		ID: b.cfg.NodeID, Incarnation: b.incarnation, Rack: b.cfg.Rack, MinLevel: levels.Min, MaxLevel: levels.Max,
	}
	for _, l := range *b.listeners.Load() {
		entry.Listeners = append(entry.Listeners, metadata.BrokerListener{
			Name: l.Name, Protocol: string(l.Protocol), Host: l.advertised.Host, Port: l.advertised.Port,
		})
	}
	return entry
}

// join registers the broker in the shared metadata log, if there is one. It runs before any client is served. If ctx
// ends or the broker is stopped in the meantime, it returns nil although the broker may not be registered.
func (b *Broker) join(ctx context.Context) error {
	if b.cfg.Metadata == nil {
		return nil
	}
	began := time.Now()
	joinCtx, cancel := context.WithTimeout(ctx, cmp.Or(b.cfg.StartTimeout, defaultStartTimeout))
	defer cancel()
	go func() { // cancels the registration at shutdown
		select {
		case <-b.stop:
			cancel()
		case <-joinCtx.Done():
		}
	}()
	err := b.meta.Join(joinCtx, b.registration(), metadata.JoinOptions{
		Heartbeat: cmp.Or(b.cfg.Heartbeat, defaultHeartbeat), Session: cmp.Or(b.cfg.Session, defaultSession),
	})
	select {
	case <-ctx.Done():
		return nil
	case <-b.stop:
		return nil
	default:
	}
	if err != nil {
		return err
	}
	b.joined.Store(true)
	b.log.InfoContext(ctx, "joined the cluster",
		slog.Int("brokers", len(b.meta.Image().Brokers())), slog.Duration("took", time.Since(began)))
	return nil
}

// reregister updates the broker's registration in the shared metadata log, unless the registered listeners match the
// current ones. It does nothing before the broker has joined, and a failure is only logged.
func (b *Broker) reregister() {
	if !b.joined.Load() {
		return
	}
	entry := b.registration()
	if registered, ok := b.meta.Image().Broker(entry.ID); ok && slices.Equal(registered.Listeners, entry.Listeners) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(b.cfg.Session, defaultSession))
	defer cancel()
	if err := b.meta.Reregister(ctx, entry); err != nil {
		b.log.Error("cannot register the changed listeners with the cluster yet", slog.Any("error", err))
	}
}

// leave records in the shared metadata log that the broker is stopping, so that other brokers no longer advertise it.
// It does nothing if the broker has not joined, and a failure is only logged.
func (b *Broker) leave(ctx context.Context) {
	if !b.joined.Load() {
		return
	}
	leaveCtx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := b.meta.Leave(leaveCtx); err != nil {
		b.log.Warn("cannot notify the cluster that this broker is stopping", slog.Any("error", err))
	}
}

// isFencedOn reports whether a listener must refuse new connections because the broker is fenced. If the broker has
// several listeners, the inter-broker listener keeps accepting connections, so that an operator can still connect.
func (b *Broker) isFencedOn(listener string) bool {
	if !b.meta.Fenced() {
		return false
	}
	isOnlyListener := len(*b.listeners.Load()) == 1
	return listener != b.cfg.protectedListener() || isOnlyListener
}

// collectClusterMetrics sends the metrics that show whether the broker is fenced, and the state of its metadata log.
func (b *Broker) collectClusterMetrics(out chan<- prometheus.Metric) {
	status := b.meta.Status()
	fenced, connected := 0.0, 0.0
	if status.Fenced {
		fenced = 1
	}
	if status.Connected {
		connected = 1
	}
	gauge(out, "brokerlab_fenced", "1 while the broker is fenced and refuses new clients.", fenced)
	gauge(out, "brokerlab_metadata_log_connected", "1 while the metadata log is reachable.", connected)
	gauge(out, "brokerlab_metadata_log_offset",
		"Offset of the next metadata log entry to apply.", float64(status.Offset))
	gauge(out, "brokerlab_metadata_log_lag",
		"Metadata log entries seen but not yet applied.", float64(max(status.End-status.Offset, 0)))
}
