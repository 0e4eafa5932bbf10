package kafkaconfig

import (
	_ "embed" // for go:embed
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// ResourceConfig describes a topic or group config, as Kafka 4.4.0's DescribeConfigs returned it for a resource without
// overrides.
type ResourceConfig struct {
	Name string `json:"name"`
	Type Type   `json:"type"`
	// Default applies if neither the resource nor the broker sets a value. Nil means null.
	Default *string `json:"default"`
	// Synonym is the broker config that this config falls back to, or "" if there is none.
	Synonym string `json:"synonym"`
	// Min, Max, Choices and Unique have the same meaning as in [Config], except that duplicates in a Unique list are
	// ignored instead of rejected.
	Min     *float64 `json:"min"`
	Max     *float64 `json:"max"`
	Choices []string `json:"choices"`
	Unique  bool     `json:"unique"`
	// Doc is a short description of the config.
	Doc string `json:"doc"`
}

// Check validates a value as Kafka's controller does, which ignores duplicate list entries. The error is an
// [*InvalidError].
func (r ResourceConfig) Check(value string) error {
	c := Config{Name: r.Name, Type: r.Type, Min: r.Min, Max: r.Max, Choices: r.Choices}
	if r.Type == List && r.Unique {
		for _, e := range SplitList(value) {
			if e == "" {
				return &InvalidError{Name: r.Name, Value: value, message: fmt.Sprintf("Configuration '%s' values must not be empty.", r.Name)}
			}
			if err := c.checkChoice(e); err != nil {
				return err
			}
		}
		return nil
	}
	if err := c.Check(value); err != nil {
		return err
	}
	switch r.Name {
	case "leader.replication.throttled.replicas", "follower.replication.throttled.replicas":
		return r.checkThrottledReplicas(value)
	case "share.auto.offset.reset":
		return r.checkOffsetReset(strings.TrimSpace(value))
	}
	return nil
}

// Canonical returns a valid value in the form that DescribeConfigs returns. If Unique is set, it removes duplicate list
// entries.
func (r ResourceConfig) Canonical(value string) string {
	value = Config{Name: r.Name, Type: r.Type}.Canonical(value)
	if r.Type != List || !r.Unique {
		return value
	}
	var unique []string
	for _, e := range SplitList(value) {
		if !slices.Contains(unique, e) {
			unique = append(unique, e)
		}
	}
	return strings.Join(unique, ",")
}

// checkThrottledReplicas accepts a list of partition:broker pairs, or "*" for all replicas.
func (r ResourceConfig) checkThrottledReplicas(value string) error {
	entries := SplitList(value)
	isWildcard := strings.TrimSpace(strings.Join(entries, "")) == "*"
	for _, e := range entries {
		if !replicaPattern().MatchString(e) && !isWildcard {
			return &InvalidError{
				Name: r.Name, Value: "[" + strings.Join(entries, ", ") + "]",
				Reason: r.Name + " must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...",
			}
		}
	}
	return nil
}

//nolint:gochecknoglobals // the patterns are compiled once and never change
var (
	replicaPattern  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\A(\d+:\d+)?\z`) })
	durationPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\A[-+]?P([-+]?[0-9]+D)?(T([-+]?[0-9]+H)?([-+]?[0-9]+M)?([-+]?[0-9]+([.,][0-9]{0,9})?S)?)?\z`)
	})
)

// checkOffsetReset accepts "earliest", "latest", or "by_duration:" followed by a non-negative ISO 8601 duration.
func (r ResourceConfig) checkOffsetReset(value string) error {
	if value == "earliest" || value == "latest" {
		return nil
	}
	duration, byDuration := strings.CutPrefix(value, "by_duration:")
	hasNumber := strings.ContainsAny(duration, "0123456789")
	isNegative := strings.Contains(duration, "-")
	if byDuration && durationPattern().MatchString(duration) && hasNumber && !isNegative {
		return nil
	}
	return &InvalidError{Name: r.Name, Value: value, Reason: "Invalid value `" + value + "` for configuration " + r.Name +
		". The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'."}
}

//go:embed topic-4.4.0.json
var topicSource []byte

//go:embed group-4.4.0.json
var groupSource []byte

//nolint:gochecknoglobals // immutable tables, read once
var (
	topicTable = sync.OnceValue(func() []ResourceConfig { return parseResourceConfigs(topicSource) })
	groupTable = sync.OnceValue(func() []ResourceConfig { return parseResourceConfigs(groupSource) })
)

// Topic returns the topic configs, sorted by name.
func Topic() []ResourceConfig { return slices.Clone(topicTable()) }

// Group returns the group configs, sorted by name.
func Group() []ResourceConfig { return slices.Clone(groupTable()) }

// parseResourceConfigs decodes an embedded JSON table of topic or group configs. It panics if the table is invalid.
func parseResourceConfigs(source []byte) (rows []ResourceConfig) {
	if err := json.Unmarshal(source, &rows); err != nil {
		// a test parses the embedded tables, so this cannot happen in a release
		panic(fmt.Sprintf("embedded table of Kafka's configs: %v", err))
	}
	return rows
}
