package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/software"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// NewFeatures is kafka-features.sh (FeatureCommand.java) under brokerlab's name.
func NewFeatures(env cli.Env) *cobra.Command {
	c := NewFeaturesScript(env)
	c.Use = "features"
	for _, each := range append(c.Commands(), c) {
		each.Example = cli.RenameScriptExamples(each.Example)
	}
	return c
}

// NewFeaturesScript returns the command kafka-features.sh. The connection flags may come before the subcommand, as in
// Kafka, or after it.
func NewFeaturesScript(env cli.Env) *cobra.Command {
	env.Stdout = cli.Escaping(env.Stdout)
	o := &featuresOptions{}
	c := &cobra.Command{
		Use:   "kafka-features.sh",
		Short: "Describe, upgrade and downgrade a cluster's features, such as metadata.version",
		Long: `Describe, upgrade and downgrade the features of a cluster, such as metadata.version, with the flags and output of
kafka-features.sh.

A change needs ALTER on the cluster. Exit status: 0 success, 1 failure.`,
		Example: `  kafka-features.sh --bootstrap-server localhost:9092 describe
  kafka-features.sh --bootstrap-server localhost:9092 upgrade --dry-run \
    --feature metadata.version=33
  kafka-features.sh version-mapping --release-version 4.4`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if len(env.Args) == 0 && c.HasParent() {
				return c.Help()
			}
			if len(args) == 0 {
				return featuresUsageError(env, "too few arguments")
			}
			return featuresUsageError(env, fmt.Sprintf("invalid choice: '%s' (choose from '%s')", args[0], strings.Join(featureSubcommands(), "', '")))
		},
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	f := c.PersistentFlags()
	cli.AddServers(f, &o.BootstrapOptions, "`host:port` of one or more brokers, separated by commas; IPv6 in brackets")
	f.StringVar(&o.Controllers, "bootstrap-controller", "", "`host:port` of controllers, instead of brokers")
	f.StringVar(&o.Config, "command-config", "", "a client.properties `file` with the TLS and SASL settings")
	c.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return featuresUsageError(env, argparseText(err)) })
	c.AddCommand(newFeaturesDescribe(env, o), newFeaturesUpdate(env, o, "upgrade"), newFeaturesUpdate(env, o, "downgrade"),
		newFeaturesUpdate(env, o, "disable"), newFeaturesMapping(env), newFeaturesDependencies(env))
	return c
}

// featureSubcommands returns the names of the subcommands, in the order in which Kafka's tool lists them.
func featureSubcommands() []string {
	return []string{"describe", "upgrade", "downgrade", "disable", "version-mapping", "feature-dependencies"}
}

// featuresUsageError reports an invalid command line in the format of kafka-features.sh, which parses it with
// argparse4j.
func featuresUsageError(env cli.Env, text string) error {
	return toolError(env, "Command line error: "+text+". Type --help for help.")
}

// argparseText converts a flag error to the message that argparse4j would print.
func argparseText(err error) string {
	if e, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return "unrecognized arguments: '--" + e.GetSpecifiedName() + "'"
	}
	if e, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return "argument --" + e.GetSpecifiedName() + ": expected one argument"
	}
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok && e.GetFlag().Name == "node-id" {
		return fmt.Sprintf("argument --node-id: could not convert '%[1]s' to Integer (For input string: \"%[1]s\")", e.GetValue())
	}
	return err.Error()
}

// featuresOptions holds the flags of kafka-features.sh.
type featuresOptions struct {
	cli.BootstrapOptions

	node              int32
	metadata, release string
	features          []string
	dryRun, unsafe    bool
	format            cli.Format
}

// withCluster calls f with a client of the cluster that the flags select, and prints errors as Kafka's tool does.
func (o *featuresOptions) withCluster(c *cobra.Command, env cli.Env, f func(context.Context, *target.Cluster) error) error {
	isGiven := c.Flags().Changed
	switch {
	case isGiven("bootstrap-server") && isGiven("bootstrap-controller"):
		return featuresUsageError(env, "argument --bootstrap-controller: not allowed with argument --bootstrap-server")
	case !isGiven("bootstrap-server") && !isGiven("bootstrap-controller"):
		return featuresUsageError(env, "You must specify either --bootstrap-controller or --bootstrap-server.")
	}
	cl, err := o.Open(env)
	if err == nil {
		err = f(c.Context(), cl)
		cl.Kgo.Close()
	}
	if err != nil {
		if err.Error() == "unknown broker" { // kgo does not export this error, so it is recognized by its text
			return toolError(env, fmt.Sprintf("there is no broker %d", o.node))
		}
		if e, ok := errors.AsType[*javaExceptionError](err); ok {
			return toolError(env, e.class+": "+e.text)
		}
		return toolError(env, err.Error())
	}
	return nil
}

func newFeaturesDescribe(env cli.Env, o *featuresOptions) *cobra.Command {
	c := &cobra.Command{
		Use:     "describe --bootstrap-server host:port",
		Short:   "Describe the supported features and their levels",
		Example: "  kafka-features.sh describe --bootstrap-server localhost:9092",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return o.withCluster(c, env, func(ctx context.Context, cl *target.Cluster) error {
				return describeFeatures(ctx, env, cl, o.node, c.Flags().Changed("node-id"), o.format)
			})
		},
	}
	c.Flags().Int32Var(&o.node, "node-id", 0, "the `id` of the broker to query (default: any broker)")
	cli.AddFormat(c, &o.format)
	return c
}

// featureRow is one feature in the output of describe --format json.
type featureRow struct {
	Feature   string `json:"feature"`
	Min       int16  `json:"supportedMinVersion"`
	Max       int16  `json:"supportedMaxVersion"`
	Finalized int16  `json:"finalizedVersionLevel"`
	Epoch     *int64 `json:"epoch"`
}

// describeFeatures prints the supported and finalized levels of each feature. If hasNode is set and the client is not
// connected to controllers, the request goes to the broker with the ID node.
func describeFeatures(ctx context.Context, env cli.Env, cl *target.Cluster, node int32, hasNode bool, format cli.Format) error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = software.Name, software.Version
	var resp *kmsg.ApiVersionsResponse
	var err error
	if hasNode && !cl.Controllers {
		err = cl.Call(ctx, func(ctx context.Context) error {
			// Request metadata first, because kgo can only address a broker that it has discovered.
			if _, listErr := kadm.NewClient(cl.Kgo).BrokerMetadata(ctx); listErr != nil {
				return listErr
			}
			resp, err = req.RequestWith(ctx, cl.Kgo.Broker(int(node)))
			return err
		})
	} else {
		resp, err = target.Ask[*kmsg.ApiVersionsResponse](ctx, cl, req)
	}
	if err == nil {
		err = javaError(resp.ErrorCode, nil)
	}
	if err != nil {
		return err
	}
	slices.SortFunc(resp.SupportedFeatures, func(a, b kmsg.ApiVersionsResponseSupportedFeature) int { return cmp.Compare(a.Name, b.Name) })
	epoch := "-"
	if resp.FinalizedFeaturesEpoch >= 0 {
		epoch = strconv.FormatInt(resp.FinalizedFeaturesEpoch, 10)
	}
	rows := []featureRow{}
	for _, f := range resp.SupportedFeatures {
		level := finalizedLevel(resp, f.Name)
		if format == cli.FormatJSON {
			row := featureRow{Feature: f.Name, Min: f.MinVersion, Max: f.MaxVersion, Finalized: level}
			if epoch != "-" {
				row.Epoch = &resp.FinalizedFeaturesEpoch
			}
			rows = append(rows, row)
			continue
		}
		_, err = fmt.Fprintf(env.Stdout, "Feature: %-40s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  FinalizedVersionLevel: %-15s  Epoch: %s\n",
			f.Name, levelText(f.Name, f.MinVersion), levelText(f.Name, f.MaxVersion), levelText(f.Name, level), epoch)
		if err != nil {
			return err
		}
	}
	if format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, rows)
	}
	return nil
}

// finalizedLevel returns the finalized level of a feature, or 0 if it has none.
func finalizedLevel(resp *kmsg.ApiVersionsResponse, name string) int16 {
	for _, f := range resp.FinalizedFeatures {
		if f.Name == name {
			return f.MaxVersionLevel
		}
	}
	return 0
}

// levelText formats a feature level as Kafka's tool does: by name for metadata.version, and otherwise as a number.
func levelText(name string, level int16) string {
	if name != feature.MetadataVersion {
		return strconv.Itoa(int(level))
	}
	for _, r := range feature.ToolVersions() {
		if r.Level == level {
			return r.Name
		}
	}
	return fmt.Sprintf("UNKNOWN %d", level)
}

func newFeaturesUpdate(env cli.Env, o *featuresOptions, verb string) *cobra.Command {
	c := &cobra.Command{
		Use:     verb + " --bootstrap-server host:port",
		Short:   strings.ToUpper(verb[:1]) + verb[1:] + " features",
		Example: "  kafka-features.sh " + verb + " --bootstrap-server localhost:9092 \\\n    --dry-run --feature metadata.version=33",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return o.withCluster(c, env, func(ctx context.Context, cl *target.Cluster) error { return o.update(ctx, env, cl, verb) })
		},
	}
	if verb == "disable" {
		c.Example = "  kafka-features.sh disable --bootstrap-server localhost:9092 --dry-run --feature group.version"
	}
	f := c.Flags()
	f.StringArrayVar(&o.features, "feature", nil, "`feature=level`, or only the feature for disable; may be repeated")
	f.BoolVar(&o.dryRun, "dry-run", false, "validate the change without applying it")
	if verb != "disable" {
		f.StringVar(&o.metadata, "metadata", "", "the `version` of metadata.version, such as 4.4-IV1; deprecated")
		f.StringVar(&o.release, "release-version", "", "set all features to the levels of this release `version`, such as 4.4 or 4.4-IV1")
	}
	if verb != "upgrade" {
		f.BoolVar(&o.unsafe, "unsafe", false, "proceed even if metadata may be lost")
	}
	return c
}

// parseUpdates returns the feature updates that the flags request, sorted by feature name.
//
//nolint:gocognit,revive,staticcheck // the flags are handled in sequence, and the messages are Kafka's (ST1005)
func (o *featuresOptions) parseUpdates(env cli.Env, verb string) ([]kmsg.UpdateFeaturesRequestFeatureUpdate, error) {
	var updates []kmsg.UpdateFeaturesRequestFeatureUpdate
	add := func(name string, level int16) error {
		if slices.ContainsFunc(updates, func(u kmsg.UpdateFeaturesRequestFeatureUpdate) bool { return u.Feature == name }) {
			return fmt.Errorf("Feature %s was specified more than once.", name)
		}
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature = name
		u.MaxVersionLevel = level
		u.UpgradeType = 1 // upgrade
		if verb != "upgrade" {
			u.UpgradeType = 2 // safe downgrade
		}
		if o.unsafe {
			u.UpgradeType = 3 // unsafe downgrade
		}
		updates = append(updates, u)
		return nil
	}
	if o.release != "" {
		if o.metadata != "" || len(o.features) > 0 {
			return nil, errors.New("Can not specify `release-version` with other feature flags.")
		}
		level, err := feature.ParseAmong(feature.ToolVersions(), o.release)
		if err != nil {
			return nil, err
		}
		for _, l := range feature.Mapping(level) {
			if err := add(l.Name, l.Level); err != nil {
				return nil, err
			}
		}
	}
	if o.metadata != "" {
		if _, err := fmt.Fprintln(env.Stdout, " `metadata` flag is deprecated and may be removed in a future release."); err != nil {
			return nil, err
		}
		level, err := feature.ParseAmong(feature.ToolVersions(), o.metadata)
		if err != nil {
			return nil, err
		}
		if err := add(feature.MetadataVersion, level); err != nil {
			return nil, err
		}
	}
	for _, text := range o.features {
		name, level := text, int16(0)
		if verb != "disable" {
			var err error
			if name, level, err = parseLevel(text); err != nil {
				return nil, err
			}
			if level < 0 {
				return nil, errors.New("Cannot specify a negative version level.")
			}
		}
		if err := add(name, level); err != nil {
			return nil, err
		}
	}
	if len(updates) == 0 {
		return nil, errors.New("You must specify at least one feature to " + verb)
	}
	slices.SortFunc(updates, func(a, b kmsg.UpdateFeaturesRequestFeatureUpdate) int { return cmp.Compare(a.Feature, b.Feature) })
	return updates, nil
}

// update sends the feature updates that the flags request, and prints a line with the outcome of each. verb is the
// subcommand: "upgrade", "downgrade" or "disable". It returns an error if any update failed.
func (o *featuresOptions) update(ctx context.Context, env cli.Env, cl *target.Cluster, verb string) error {
	updates, err := o.parseUpdates(env, verb)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = updates
	req.ValidateOnly = o.dryRun
	resp, err := target.Ask[*kmsg.UpdateFeaturesResponse](ctx, cl, req)
	if err != nil {
		return err
	}
	failurePhrase, successPhrase := "Could not", "was"
	if o.dryRun {
		failurePhrase, successPhrase = "Can not", "can be"
	}
	failed := 0
	for _, u := range updates {
		pastTense := verb + "d"
		levelSuffix := fmt.Sprintf(" to %d", u.MaxVersionLevel)
		if verb == "disable" {
			levelSuffix = ""
		}
		// An error of the whole request takes precedence over the feature's own result.
		code, message := resp.ErrorCode, resp.ErrorMessage
		for _, r := range resp.Results {
			if code == 0 && r.Feature == u.Feature {
				code, message = r.ErrorCode, r.ErrorMessage
			}
		}
		line := fmt.Sprintf("%s %s %s%s.", u.Feature, successPhrase, pastTense, levelSuffix)
		if e := kerr.TypedErrorForCode(code); e != nil {
			failed++
			text := e.Description
			if message != nil {
				text = *message
			}
			line = fmt.Sprintf("%s %s %s%s. %s", failurePhrase, verb, u.Feature, levelSuffix, text)
		}
		if _, err = fmt.Fprintln(env.Stdout, line); err != nil {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d out of %d operation(s) failed.", failed, len(updates)) //nolint:revive,staticcheck // ST1005: the message is copied from Kafka
	}
	return nil
}
