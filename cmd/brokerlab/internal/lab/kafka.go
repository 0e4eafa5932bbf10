package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

// NewKafka returns the command brokerlab kafka.
func NewKafka(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "kafka",
		Short: "Fetch and list Apache Kafka releases",
		Long: `Manage the Apache Kafka releases that labs and comparisons run. They are stored in $BROKERLAB_KAFKA_DIR, or else in the
user's cache directory. Fetching them needs Maven, and running them needs Java.`,
		Example: "  brokerlab kafka fetch 4.4.0\n  brokerlab kafka list",
	}
	for _, add := range []func(cli.Env) *cobra.Command{newKafkaFetch, newKafkaList, newKafkaPath, newKafkaAgent} {
		c.AddCommand(add(env))
	}
	return c
}

func newKafkaFetch(env cli.Env) *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "fetch [VERSION …]",
		Short: "Download Kafka releases with Maven",
		Long: `Download the Apache Kafka server, its tools and their dependencies with Maven (mvn), from the repositories that Maven is
configured for. A version that is already present is not downloaded again. Versions from 3.7.0 on are supported, and the
default is ` + kafkahome.Default + `. A version such as 3.9 means its newest patch on this machine, or else the newest that brokerlab
knows.

Without Maven or a network, give a release's directory or archive to bench, run or check: --target kafka:DIR or
--target kafka:FILE.tgz.

Exit status: 0 if all versions are present, 1 if one could not be fetched.`,
		Example: "  brokerlab kafka fetch\n  brokerlab kafka fetch 3.9.1 4.4.0 --dir build/kafka",
		Args:    validateVersionArgs,
		RunE:    func(c *cobra.Command, args []string) error { return runKafkaFetch(c.Context(), env, dir, args) },
	}
	c.Flags().StringVar(&dir, "dir", "", "the `DIRECTORY` to store them in (default: where labs look for them)")
	return c
}

// validateVersionArgs checks that every argument is a valid Kafka version.
func validateVersionArgs(_ *cobra.Command, args []string) error {
	for _, v := range args {
		if _, err := kafkahome.ParseVersion(v); err != nil {
			return cli.NotRun(err)
		}
	}
	return nil
}

// runKafkaFetch downloads the Kafka versions into dir, and prints the directory of each release. An empty dir or an
// empty list of versions selects the default.
func runKafkaFetch(ctx context.Context, env cli.Env, dir string, versions []string) error {
	if dir == "" {
		var err error
		if dir, err = kafkaDir(env); err != nil {
			return err
		}
	}
	if len(versions) == 0 {
		versions = []string{kafkahome.Default}
	}
	for _, v := range versions {
		release, err := fetchKafka(ctx, env, dir, v)
		if err != nil {
			return err
		}
		if _, err = fmt.Fprintf(env.Stdout, "Kafka %s: %s\n", release.Version, release.Folder); err != nil {
			return err
		}
	}
	return nil
}

// kafkaDir returns the default directory of the Kafka releases, and says so if it is not the user's own.
func kafkaDir(env cli.Env) (string, error) {
	if remark := kafkahome.DirRemark(); remark != "" {
		if err := textfmt.PrintHanging(env.Stderr, "note: ", remark); err != nil {
			return "", err
		}
	}
	return kafkahome.Dir()
}

// fetchKafka downloads one Kafka version into dir, unless it is there already, and shows the progress.
func fetchKafka(ctx context.Context, env cli.Env, dir, version string) (kafkahome.Home, error) {
	p := cli.NewProgress(env.Stderr)
	defer p.Stop()
	return kafkahome.Fetch(ctx, dir, version, p.Set)
}

// findOrFetchKafka returns the installed release of a Kafka version. If there is none, it downloads one into the
// default directory.
func findOrFetchKafka(ctx context.Context, env cli.Env, version string) (kafkahome.Home, error) {
	h, err := kafkahome.Find(version)
	if !errors.Is(err, kafkahome.ErrNotFetched) {
		return h, err
	}
	dir, err := kafkaDir(env)
	if err != nil {
		return kafkahome.Home{}, err
	}
	return fetchKafka(ctx, env, dir, version)
}

func newKafkaList(env cli.Env) *cobra.Command {
	var f cli.Format
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the Kafka releases on this machine",
		Example: "  brokerlab kafka list\n  brokerlab kafka list --format json",
		Args:    cobra.NoArgs,
		RunE:    func(*cobra.Command, []string) error { return runKafkaList(env, f) },
	}
	cli.AddFormat(c, &f)
	return c
}

// runKafkaList prints the Kafka releases that are installed on this machine.
func runKafkaList(env cli.Env, format cli.Format) error {
	dir, err := kafkaDir(env)
	if err != nil {
		return err
	}
	releases, err := kafkahome.List()
	if err != nil {
		return err
	}
	if format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, append([]kafkahome.Home{}, releases...)) // [] instead of null if there are none
	}
	if len(releases) == 0 {
		_, err = fmt.Fprintf(env.Stdout, "There is no Kafka release in %s. Download one with brokerlab kafka fetch.\n", dir)
		return err
	}
	rows := [][]string{{"VERSION", "DIRECTORY"}}
	for _, h := range releases {
		rows = append(rows, []string{h.Version, h.Folder})
	}
	var b strings.Builder
	textfmt.Columns(&b, rows, 0)
	_, err = io.WriteString(env.Stdout, b.String())
	return err
}

func newKafkaPath(env cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "path [VERSION]",
		Short: "Print the directory of a Kafka release",
		Long: `Print the directory of an Apache Kafka release on this machine. Its libs directory is the class path for Kafka's
tools. The default version is ` + kafkahome.Default + `.

Exit status: 0 if the release is present, 1 if it is not.`,
		Example: `  brokerlab kafka fetch
  brokerlab kafka path
  java -cp "$(brokerlab kafka path)/libs/*" org.apache.kafka.tools.TopicCommand --help`,
		Args: cobra.MatchAll(cobra.MaximumNArgs(1), validateVersionArgs),
		RunE: func(_ *cobra.Command, args []string) error {
			h, err := kafkahome.Find(append(args, kafkahome.Default)[0])
			if err != nil {
				return fmt.Errorf("%w%s", err, installedVersionsHint())
			}
			_, err = fmt.Fprintln(env.Stdout, h.Folder)
			return err
		},
	}
}

// installedVersionsHint lists the installed Kafka versions, as a suffix for the error about a missing one. It returns
// "" if there are none.
func installedVersionsHint() string {
	releases, err := kafkahome.List()
	if err != nil || len(releases) == 0 {
		return ""
	}
	versions := make([]string, len(releases))
	for i, h := range releases {
		versions[i] = h.Version
	}
	return "; this machine has " + strings.Join(versions, ", ")
}
