//go:build linux

package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/kernelcount"
)

// brokerOptions are the flags of brokerlab broker.
type brokerOptions struct {
	config    string
	overrides []string
	strict    bool
	level     slog.Level
	json      bool
}

// NewBroker returns the command brokerlab broker.
func NewBroker(env cli.Env) *cobra.Command {
	var o brokerOptions
	c := &cobra.Command{
		Use:   "broker [--config server.properties] [-o key=value …]",
		Short: "Run a Kafka broker",
		Long: `Run a Kafka broker until it gets SIGINT or SIGTERM.

The configuration is Kafka's server.properties, by Kafka's names. Every problem of it is printed at once, with its
place, and nothing is started then. A file that is not a broker configuration, such as an environment file, a client's
properties or an empty file without -o, is refused too. The log goes to standard error.

Exit status: 0 after a clean stop, 1 when the broker failed, 2 when it could not start.`,
		Example: `  brokerlab broker -o node.id=1 -o listeners=PLAINTEXT://127.0.0.1:9092
  brokerlab broker --config server.properties -o log.dirs=/var/lib/brokerlab`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runBroker(c.Context(), env, o) },
	}
	f := c.Flags()
	f.StringVarP(&o.config, "config", "c", "", "a server.properties `file`")
	f.StringArrayVarP(&o.overrides, "override", "o", nil, "a `key=value` that overrides the file; may be repeated")
	f.BoolVar(&o.strict, "strict", false, "refuse unknown properties instead of warning")
	f.TextVar(&o.level, "log-level", slog.LevelInfo, "the least `level` that is logged: DEBUG, INFO, WARN or ERROR")
	f.BoolVar(&o.json, "log-json", false, "log one JSON object a line")
	return c
}

func runBroker(ctx context.Context, env cli.Env, o brokerOptions) error {
	cfg, err := broker.LoadConfig(o.config, o.overrides, o.strict) //nolint:contextcheck // the start waits for names of hosts, for a while
	if err == nil && cfg.EmptyFile && len(o.overrides) == 0 {
		err = fmt.Errorf("%s is empty, which would start a broker that is open to everyone: omit --config if you want the defaults", o.config)
	}
	if err != nil {
		return &cli.ExitError{Code: 2, Err: listed("configuration cannot be used", err)}
	}
	log := processLog(env, o.level, o.json)
	b, err := broker.New(cfg, broker.WithLog(log), broker.WithStart(ctx), kernelcount.Option(cfg, log)) //nolint:contextcheck // Shutdown ends it, not a context
	if err != nil {
		return &cli.ExitError{Code: 2, Err: listed("broker cannot start", err)}
	}
	go returnMemory(ctx)
	return b.Serve(ctx)
}

// listed prints the parts of a joined error one a line.
func listed(what string, err error) error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return fmt.Errorf("%s: %w", what, err)
	}
	parts := joined.Unwrap()
	lines := make([]string, 0, len(parts))
	for _, part := range parts {
		lines = append(lines, "  "+strings.ReplaceAll(part.Error(), "\n", "\n  "))
	}
	if len(lines) == 1 {
		return fmt.Errorf("%s: %w", what, err)
	}
	return errors.New(what + ":\n" + strings.Join(lines, "\n"))
}
