package kafkatools

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// parseLevel parses feature=level.
//
//nolint:revive,staticcheck // ST1005: the error messages are copied from Kafka, with its capitals and full stops
func parseLevel(text string) (string, int16, error) {
	name, value, ok := strings.Cut(text, "=")
	if !ok {
		return "", 0, fmt.Errorf("Can't parse feature=level string %s: equals sign not found.", text)
	}
	value = strings.TrimSpace(value)
	level, err := strconv.ParseInt(value, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("Can't parse feature=level string %s: unable to parse %s as a short.", text, value)
	}
	return strings.TrimSpace(name), int16(level), nil
}

func newFeaturesMapping(env cli.Env) *cobra.Command {
	var text string
	c := &cobra.Command{
		Use:     "version-mapping",
		Short:   "Show the feature levels of a release, without a cluster",
		Example: "  kafka-features.sh version-mapping --release-version 4.4",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			level, err := feature.ParseAmong(feature.ToolVersions(), text)
			if err != nil {
				return toolError(env, err.Error())
			}
			for i, l := range feature.Mapping(level) {
				line := fmt.Sprintf("%s=%d", l.Name, l.Level)
				if i == 0 {
					line += " (" + text + ")"
				}
				if _, err = fmt.Fprintln(env.Stdout, line); err != nil {
					return err
				}
			}
			return nil
		},
	}
	c.Flags().StringVar(&text, "release-version", feature.Name(feature.Latest), "a `version` such as 4.4 or 4.4-IV1")
	return c
}

func newFeaturesDependencies(env cli.Env) *cobra.Command {
	var texts []string
	c := &cobra.Command{
		Use:     "feature-dependencies --feature feature=level",
		Short:   "Show the dependencies of a feature level, without a cluster",
		Example: "  kafka-features.sh feature-dependencies --feature eligible.leader.replicas.version=1",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if len(texts) == 0 {
				return featuresUsageError(env, "argument --feature is required")
			}
			for _, text := range texts {
				name, level, err := parseLevel(text)
				if err == nil {
					err = checkLevel(name, level)
				}
				if err != nil {
					return toolError(env, err.Error())
				}
				if _, err = fmt.Fprintln(env.Stdout, dependenciesText(name, level)); err != nil {
					return err
				}
			}
			return nil
		},
	}
	c.Flags().StringArrayVar(&texts, "feature", nil, "`feature=level`; may be repeated")
	return c
}

// checkLevel returns an error if kafka-features.sh of Kafka 4.4 does not know the feature or the level. For
// metadata.version, that tool also knows the level after [feature.Latest], which is 4.5-IV0.
//
//nolint:staticcheck // ST1005: the error messages are copied from Kafka, with its capitals
func checkLevel(name string, level int16) error {
	f, ok := feature.Find(name)
	switch {
	case !ok:
		return fmt.Errorf("Unknown feature: %s", name)
	case name == feature.MetadataVersion && (level < f.Min || level > feature.Latest+1):
		return fmt.Errorf("Unknown metadata.version %d", level)
	case name != feature.MetadataVersion && (level < f.Min || level > f.Max):
		return fmt.Errorf("No feature:%s with feature level %d", name, level)
	}
	return nil
}

// dependenciesText describes the dependencies of a feature level. In Kafka 4.4, only eligible.leader.replicas.version=1
// has one.
func dependenciesText(name string, level int16) string {
	text := fmt.Sprintf("%s=%d", name, level)
	if name == feature.MetadataVersion {
		text += " (" + levelText(name, level) + ")"
	}
	if name == "eligible.leader.replicas.version" && level == 1 {
		return text + " requires:\n    metadata.version=23 (4.0-IV1)"
	}
	return text + " has no dependencies."
}
