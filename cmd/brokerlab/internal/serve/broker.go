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
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/memory"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/selfstart"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/kernelcount"
)

// brokerOptions holds the flags of brokerlab broker.
type brokerOptions struct {
	config    string
	service   string
	overrides []string
	fromEnv   bool
	strict    bool
	level     slog.Level
	json      bool
}

// NewBroker returns the command brokerlab broker.
func NewBroker(env cli.Env) *cobra.Command {
	var o brokerOptions
	c := &cobra.Command{
		Use:   "broker [--properties server.properties] [--set KEY=VALUE …]",
		Short: "Run a Kafka broker",
		Long: `Run a Kafka broker until it receives SIGINT, SIGTERM or SIGHUP, or the pipe of its log closes.

The configuration is a Kafka server.properties, an environment file with KAFKA_* variables, a
Compose file, or the output of kafka-configs.sh --describe --all. The broker resolves the env, file
and directory config providers, and reads the JAAS file that KAFKA_OPTS names with
-Djava.security.auth.login.config=FILE.

With --from-env, the broker's own KAFKA_* variables set configs, as in Apache's or Bitnami's
container image. They replace the values of --properties, and --set replaces both. Without
--from-env, the broker refuses to start if a variable sets listeners, an authorizer, log directories
or a retention that its configuration lacks.

If the configuration is invalid, the broker prints every problem with its file and line, and does
not start. It also refuses a file that is not a broker configuration, such as client properties or
an empty file, and a controller quorum with other nodes. The log goes to standard error.

Exit status: 0 after a clean stop, 1 if the broker failed, 2 if it could not start.`,
		Example: `  brokerlab broker --set node.id=1 --set listeners=PLAINTEXT://127.0.0.1:9092
  brokerlab broker --properties server.properties --set log.dirs=/var/lib/brokerlab
  KAFKA_NODE_ID=7 KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092 brokerlab broker --from-env`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runBroker(c.Context(), env, o) },
	}
	f := c.Flags()
	f.StringVar(&o.config, "properties", "", "read the configuration from this `file`, such as server.properties")
	f.StringVar(&o.service, "service", "", "the Compose service or broker ID to read, by `name`, if the file has several brokers")
	f.StringArrayVar(&o.overrides, "set", nil, "set a broker config, as `KEY=VALUE`, in place of the value in --properties; may be repeated")
	f.BoolVar(&o.fromEnv, "from-env", false, "also read configs from KAFKA_* variables, as Kafka's container images do")
	f.BoolVar(&o.strict, "strict", false, "treat unknown properties as errors instead of warnings")
	f.TextVar(&o.level, "log-level", slog.LevelInfo, "minimum log `level`: DEBUG, INFO, WARN or ERROR")
	f.BoolVar(&o.json, "log-json", false, "log one JSON object per line")
	return c
}

// runBroker loads the configuration, starts a broker, and serves until ctx ends.
func runBroker(ctx context.Context, env cli.Env, o brokerOptions) error {
	if o.service != "" && o.config == "" {
		return cli.Usage("--service needs --properties")
	}
	load := broker.LoadServiceConfig
	if o.fromEnv {
		load = broker.LoadEnvironmentConfig
	}
	cfg, err := load(o.config, o.service, o.overrides, o.strict)
	if err == nil && cfg.EmptyFile {
		err = fmt.Errorf("%s is empty, which would start a broker that is open to everyone: omit --properties if you want the defaults", o.config)
	}
	if err != nil {
		return cli.NotRun(listErrors("invalid configuration", err))
	}
	if unused := serverconfig.UnusedVariables(cfg.Properties); len(unused) > 0 && !o.fromEnv {
		// A lab's broker inherits the variables of the user's shell, which are not meant for it.
		if critical := serverconfig.UnusedCriticalVariables(cfg.Properties); len(critical) > 0 && !selfstart.IsMarked() {
			return cli.NotRun(fmt.Errorf("the broker would ignore variables that decide who gets in or what is kept:\n  %s\n"+
				"Add --from-env, or unset them", strings.Join(critical, ", ")))
		}
		cfg.Warnings = append(cfg.Warnings, "these variables are not used without --from-env: "+strings.Join(unused, ", "))
	}
	interrupt.Catch()
	log := newServerLogger(env, o.level, o.json)
	options := []broker.Option{broker.WithLog(log), broker.WithStart(ctx), kernelcount.Option(cfg, log)}
	if selfstart.IsMarked() { // a lab lists the configs that it does not apply
		options = append(options, broker.WithUnappliedConfigs())
	}
	b, err := broker.New(cfg, options...) //nolint:contextcheck // the broker runs until its Shutdown is called, not until a context ends
	if err != nil {
		return cli.NotRun(listErrors("broker cannot start", err))
	}
	stopReleasingMemory := memory.Watch(ctx, memory.Server)
	defer stopReleasingMemory()
	return b.Serve(ctx)
}

// listErrors returns err prefixed with heading. If err joins several errors, each is put on an indented line of its
// own.
func listErrors(heading string, err error) error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return fmt.Errorf("%s: %w", heading, err)
	}
	parts := joined.Unwrap()
	lines := make([]string, 0, len(parts))
	for _, part := range parts {
		lines = append(lines, "  "+strings.ReplaceAll(part.Error(), "\n", "\n  "))
	}
	if len(lines) == 1 {
		return fmt.Errorf("%s: %w", heading, err)
	}
	return errors.New(heading + ":\n" + strings.Join(lines, "\n"))
}
