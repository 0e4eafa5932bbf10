//go:build linux

package serve

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/memory"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
)

// engineOptions holds the flags of brokerlab engine.
type engineOptions struct {
	cfg       broker.EngineConfig
	overrides []string
	level     slog.Level
	json      bool
}

// NewEngine returns the command brokerlab engine.
func NewEngine(env cli.Env) *cobra.Command {
	var o engineOptions
	c := &cobra.Command{
		Use:   "engine [--nodes N] [--data DIR]",
		Short: "Serve topics and metadata to several brokers",
		Long: `Serve topics and the metadata log to several brokers, until SIGINT or SIGTERM.

Each broker with node.id 1 to N proxies the engine node with that ID. Clients connect to the
brokers, never to the engine. When it is ready, the engine prints the two properties that the
brokers need on standard output. The log goes to standard error.

The engine keeps one copy of each partition. Replica lists and the ISR are nominal: nothing is
replicated, and no other broker takes over a partition whose broker is down. To test replication or
failover, use Apache Kafka (kind: kafka nodes in a lab file).

Topics inherit their defaults from --set and from the brokers' dynamic cluster-wide configs, not from
the brokers' properties files.

The engine has no authentication: anyone who reaches its ports has full access. Listen on an address
that only the brokers can reach.

With --data, storage is as durable as in a standalone broker. Acknowledged records survive a process
crash and, with --set log.flush.interval.messages=1, a power failure. Acknowledged metadata changes
survive both, unless --metadata is empty.

Exit status: 0 after a clean stop, 1 if the engine failed, 2 if the command line is invalid.`,
		Example: `  brokerlab engine --nodes 3 --data /var/lib/brokerlab-engine
  brokerlab broker --set node.id=1 --set listeners=PLAINTEXT://127.0.0.1:9092 \
    --set engine.bootstrap.servers=127.0.0.1:9192 --set metadata.bootstrap.servers=127.0.0.1:9191`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runEngine(c.Context(), env, o) },
	}
	f := c.Flags()
	f.IntVar(&o.cfg.Nodes, "nodes", 3, "number of brokers to serve, with node.id 1 to N")
	f.StringVar(&o.cfg.Listen, "listen", "127.0.0.1:9192", "`host:port` for engine.bootstrap.servers; the nodes use the following ports")
	f.StringVar(&o.cfg.Metadata, "metadata", "127.0.0.1:9191", "`host:port` for metadata.bootstrap.servers; if empty, the nodes also hold the metadata log")
	f.StringVar(&o.cfg.Advertised, "advertised", "", "`host` to advertise to brokers, if it differs from that of --listen")
	f.StringVar(&o.cfg.Dir, "data", "", "data `directory`; without it, data is kept in memory and lost on exit")
	f.StringVar(&o.cfg.ClusterID, "cluster-id", "", "`id` of a new cluster; random by default")
	f.StringArrayVar(&o.overrides, "set", nil, "set a broker config for topics and groups, as `KEY=VALUE`; may be repeated")
	f.TextVar(&o.level, "log-level", slog.LevelInfo, "minimum log `level`: DEBUG, INFO, WARN or ERROR")
	f.BoolVar(&o.json, "log-json", false, "log one JSON object per line")
	return c
}

func runEngine(ctx context.Context, env cli.Env, o engineOptions) error {
	o.cfg.Properties = map[string]string{}
	for i, pair := range o.overrides {
		key, value, ok := javaprops.CutOverride(pair)
		if !ok {
			return cli.Usage(fmt.Sprintf("--set number %d: expected KEY=VALUE", i+1))
		}
		o.cfg.Properties[key] = value
	}
	if err := o.validate(); err != nil {
		return err
	}
	interrupt.Catch()
	o.cfg.Log = newServerLogger(env, o.level, o.json)
	o.cfg.Ready = func(bootstrap, metadata string) {
		fmt.Fprintf(env.Stdout, "engine.bootstrap.servers=%s\n", bootstrap)
		if metadata != "" {
			fmt.Fprintf(env.Stdout, "metadata.bootstrap.servers=%s\n", metadata)
		}
	}
	defer memory.Watch(ctx, memory.Server)()
	return broker.ServeEngine(ctx, o.cfg)
}

// newServerLogger returns the logger of a broker or engine process. It writes text or JSON to standard error.
func newServerLogger(env cli.Env, level slog.Level, json bool) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if json {
		return slog.New(slog.NewJSONHandler(cli.JSONWriter{W: env.Stderr}, options))
	}
	return slog.New(slog.NewTextHandler(env.Stderr, options))
}
