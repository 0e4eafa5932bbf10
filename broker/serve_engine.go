package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strconv"

	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
)

// EngineConfig configures [ServeEngine].
type EngineConfig struct {
	// Nodes is the number of brokers that the engine serves. Their node IDs are 1 to Nodes.
	Nodes int
	// Listen is the host:port that brokers use as engine.bootstrap.servers. The engine's nodes listen on the next ports
	// after this one. With port 0, the kernel chooses all ports.
	Listen string
	// Metadata is the host:port to use as metadata.bootstrap.servers. If it is empty, the engine's nodes store the
	// metadata log, which is then only as durable as records are.
	Metadata string
	// Advertised is the host that is advertised to brokers. If it is empty, the hosts of Listen and Metadata are used.
	Advertised string
	// Dir is the data directory. If it is empty, all data is kept in memory.
	Dir string
	// ClusterID is the ID of a new cluster. If it is empty, an ID is generated. It is an error if Dir belongs to
	// another cluster.
	ClusterID string
	// Properties holds broker properties for the engine. A property that the engine does not honour is an error. With
	// log.flush.interval.messages=1, acknowledged records survive a crash of the machine, as in a standalone broker.
	Properties map[string]string
	// Ready, if not nil, is called with the bound addresses once brokers can connect. Its metadata argument is empty if
	// the Metadata field is empty.
	Ready func(bootstrap, metadata string)
	// Log is the engine's logger. If it is nil, nothing is logged.
	Log *slog.Logger
}

// ServeEngine runs an engine and a metadata log that several brokers share. The brokers connect with
// engine.bootstrap.servers and metadata.bootstrap.servers. ServeEngine runs until ctx ends or the engine fails, and
// closes the data files before it returns.
//
// The engine has no authentication: any client that can reach its ports has full access.
func ServeEngine(ctx context.Context, cfg EngineConfig) (err error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	log, closeLog := closableLog(cfg.Log)
	defer closeLog()
	cfg.Log = log
	properties, syncWrites, err := extractFlushInterval(cfg.Properties)
	if err == nil {
		err = engine.CheckBrokerConfigs(properties)
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	clusterID := cfg.ClusterID
	var dir *dataDir
	if cfg.Dir != "" {
		const noNodeID = 0 // the directory belongs to no broker
		if dir, err = openDataDir(cfg.Dir, clusterID, noNodeID); err != nil {
			return err
		}
		clusterID = dir.clusterID
	} else if clusterID == "" {
		clusterID = metadata.RandomUUID()
	}
	defer func() { err = errors.Join(err, dir.unlock()) }()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var hosts []*engine.Host
	serveErrs := make(chan error, 2) // room for the results of the engine and the metadata log
	panicHandler := panics.New(cfg.Log)
	// startHost starts a server in the background and returns its address. The name is used in errors.
	startHost := func(name string, options engine.HostOptions) (string, error) {
		options.ClusterID = clusterID
		options.Advertised = cfg.Advertised
		options.Log = cfg.Log
		options.Refuse = api.ErrorResponse
		options.Panics = panicHandler
		h, listenErr := engine.Listen(ctx, options)
		if listenErr != nil {
			return "", fmt.Errorf("%s: %w", name, listenErr)
		}
		hosts = append(hosts, h)
		go func() { serveErrs <- h.Serve() }()
		return h.Addr(), nil
	}
	metadataAddr := ""
	if cfg.Metadata != "" {
		metadataAddr, err = startHost("metadata log", engine.HostOptions{
			Nodes: 1, MetadataLogOnly: true, Listen: cfg.Metadata,
			Options: engine.Options{Dir: dir.subdir("metadata"), SyncWrites: true},
		})
	}
	bootstrapAddr := ""
	if err == nil {
		bootstrapAddr, err = startHost("engine", engine.HostOptions{
			Nodes: cfg.Nodes, Listen: cfg.Listen,
			Options: engine.Options{Dir: dir.subdir("data"), BrokerConfigs: properties, SyncWrites: syncWrites},
		})
	}
	if err == nil {
		cfg.Log.Info("started", slog.String("cluster_id", clusterID), slog.Int("nodes", cfg.Nodes),
			slog.String("engine", bootstrapAddr), slog.String("metadata", metadataAddr))
		if cfg.Ready != nil {
			cfg.Ready(bootstrapAddr, metadataAddr)
		}
		select {
		case <-ctx.Done():
		case err = <-serveErrs:
		case <-panicHandler.Failed():
			err = panicHandler.Err()
		}
	}
	for _, h := range hosts {
		err = errors.Join(err, h.Close())
	}
	cfg.Log.Info("stopped", slog.String("cluster_id", clusterID))
	return err
}

// extractFlushInterval returns the properties without log.flush.interval.messages, which the engine does not accept as
// a property. syncWrites reports whether the interval is 1, which syncs each batch before it is acknowledged. Larger
// intervals leave flushing to the kernel, and any other value is an error.
func extractFlushInterval(properties map[string]string) (remaining map[string]string, syncWrites bool, err error) {
	const name = "log.flush.interval.messages"
	text, ok := properties[name]
	if !ok {
		return properties, false, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 1 {
		return nil, false, fmt.Errorf("%s=%s: must be an integer of at least 1", name, text)
	}
	remaining = maps.Clone(properties)
	delete(remaining, name)
	return remaining, n == 1, nil
}
