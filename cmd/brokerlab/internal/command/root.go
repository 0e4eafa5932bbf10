package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/acls"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/bench"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/inspect"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/kafkatools"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/lab"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Main runs the command line of this process and returns the exit code. SIGINT and SIGTERM end the process, until the command
// calls [interrupt.Catch].
func Main() int {
	replaceUnusableTempDir()
	if status, done := runRootless(); done {
		return status
	}
	ctx := interrupt.Manage()
	env := cli.Env{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	if cleansUp(os.Args[1:]) {
		env = endOnHangup(ctx, env)
	}
	return Run(ctx, os.Args, env)
}

// Run executes the command line args (args[0] is the name the binary was called by) and returns the exit status.
func Run(ctx context.Context, args []string, env cli.Env) int {
	name := filepath.Base(args[0])
	env.Args = args[1:]
	_, isKafkaScript := scripts()[name]
	if !isKafkaScript && len(env.Args) > 0 {
		env.Args = env.Args[1:] // drop the top-level subcommand
	}
	root := newRoot(env, name) //nolint:contextcheck // commands get ctx when they run
	root.SetArgs(args[1:])
	err := root.ExecuteContext(ctx)
	if err == nil {
		return cli.StatusOK
	}
	code := cli.StatusFailed
	if exit, ok := errors.AsType[*cli.ExitError](err); ok {
		code, err = exit.Code, exit.Err
	} else if _, ok := errors.AsType[target.UsageError](err); ok {
		code = cli.StatusNotRun
	}
	if err != nil {
		fmt.Fprintf(env.Stderr, "brokerlab: %s\n", textfmt.ShownLines(err.Error()))
	}
	return code
}

// newRoot returns the root command. name is the name by which the binary was called. If that is the name of a Kafka
// script, as when the binary is called through a link, the root is the command for that script.
func newRoot(env cli.Env, name string) *cobra.Command {
	if script, ok := scripts()[name]; ok {
		return finish(script(env), env)
	}
	root := &cobra.Command{
		Use:   "brokerlab",
		Short: "Test and inspect Kafka connections, connection limits and ACLs",
		Long: `Test what Kafka's configs, connection limits and ACLs do to clients, before you change a real cluster.
brokerlab has three jobs: run scenarios and suites, benchmark connection limits, and reproduce an ACL setup.

brokerlab builds network labs on one Linux machine, runs its own broker or Apache Kafka in them, and connects
thousands of clients. It checks what a broker reports against the kernel's own counts. Add --target kafka to do a job
with Apache Kafka. The jobs also run without sudo, in a user namespace, but the kernel's counts are then lower bounds.

Its own broker implements KIP-1329 (connection listing), KIP-1276 (CIDR ACLs), KIP-1015 (max.ssl.connections) and KIP-1324
(config push). The manual is the directory docs, which a package installs in /usr/share/doc/brokerlab.

Exit status: 0 on success, 1 on failure, 2 for an invalid command line, unless a command's help says otherwise.`,
		Version: versionLine(),
		Example: rootExample,
	}
	for _, newCommand := range commands() {
		root.AddCommand(newCommand(env))
	}
	groupCommands(root)
	cli.OfferLab(root)
	cli.StyleHelp(root)
	addCompletions(root)
	return finish(root, env)
}

// groupCommands sorts the commands of root into the sections of its help, the three jobs first. The commands that few
// users need have no group, so the help lists them last.
func groupCommands(root *cobra.Command) {
	for _, group := range [][]string{
		{"Run test suites and scenarios", "run"},
		{"Benchmark and size connection limits", "bench", "limits"},
		{"Reproduce and check ACLs", "acls", "check"},
		{"Inspect and change a running cluster", "clients", "configs", "connections", "ui"},
		{"Build labs and run brokers", "broker", "doctor", "kafka", "lab"},
	} {
		root.AddGroup(&cobra.Group{ID: group[0], Title: group[0]})
		for _, c := range root.Commands() {
			if slices.Contains(group[1:], c.Name()) {
				c.GroupID = group[0]
			}
		}
	}
}

func finish(c *cobra.Command, env cli.Env) *cobra.Command {
	c.SilenceUsage, c.SilenceErrors = true, true
	cli.RefuseRepeatedInputs(c)
	limitFlags(c)
	c.SetIn(env.Stdin)
	c.SetOut(env.Stdout)
	c.SetErr(env.Stderr)
	c.SetHelpFunc(printHelp)
	return c
}

// commands returns the constructors of the top-level subcommands: the portable ones, and those of [systemCommands].
func commands() []func(cli.Env) *cobra.Command {
	return append([]func(cli.Env) *cobra.Command{
		acls.New, inspect.NewClients, inspect.NewCluster, kafkatools.NewConfigs, inspect.NewConnections, kafkatools.NewFeatures,
		lab.NewKafka, newLimits, inspect.NewUI, newVersion,
	}, systemCommands()...)
}

func newLimits(env cli.Env) *cobra.Command {
	c := inspect.NewLimits(env)
	sizing := bench.LimitsOfSystem()
	for _, add := range sizing {
		c.AddCommand(add(env))
	}
	if len(sizing) > 0 {
		c.Short = "Size a broker's connection limits (limits size), or show their usage"
		c.Long = "Find the connection limit that a broker's memory allows, with limits size.\n\n" + c.Long
		c.Example += "\n  brokerlab limits size --target kafka --heap 512m"
	}
	return c
}

// scripts returns a map from the name of each supported Kafka script to the constructor of its command.
func scripts() map[string]func(cli.Env) *cobra.Command {
	return map[string]func(cli.Env) *cobra.Command{
		"kafka-acls.sh":               kafkatools.NewACLsScript,
		"kafka-client-connections.sh": inspect.NewConnectionsScript,
		"kafka-configs.sh":            kafkatools.NewConfigsScript,
		"kafka-features.sh":           kafkatools.NewFeaturesScript,
	}
}
