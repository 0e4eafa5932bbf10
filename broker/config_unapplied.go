package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// WithUnappliedConfigs lets the broker start with Java policies that it cannot load, and with topic defaults that its
// remote engine does not have. It is for a caller that reports such configs itself, as a lab does.
func WithUnappliedConfigs() Option { return func(b *Broker) { b.allowsUnapplied = true } }

// checkUnapplied returns an error for each property that would change what Kafka accepts or keeps, and that this broker
// cannot apply. The engine must be open.
func (b *Broker) checkUnapplied(ctx context.Context) error {
	switch {
	case b.allowsUnapplied:
		return nil
	case b.isProxy(): // Kafka loads its own policies
		return b.checkTopicDefaults(ctx, "set it on Kafka, and remove it here", "message.timestamp.type")
	case b.cfg.Engine == nil:
		return b.cfg.checkJavaPolicies()
	}
	return errors.Join(b.cfg.checkJavaPolicies(),
		b.checkTopicDefaults(ctx, "give it to brokerlab engine --set",
			"cleanup.policy", "max.message.bytes", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms",
			"message.timestamp.type", "retention.bytes", "retention.ms"))
}

func (c *Config) checkJavaPolicies() error {
	var errs []error
	for _, key := range []string{
		"alter.config.policy.class.name", "client.quota.callback.class", "create.topic.policy.class.name",
	} {
		if class := c.Properties[key]; class != "" {
			errs = append(errs, fmt.Errorf("%s: the Java class %s cannot be loaded; to run without it, add --set %[1]s=",
				key, class))
		}
	}
	return errors.Join(errs...)
}

// checkTopicDefaults returns an error for each of the named topic configs whose default the broker's properties set to
// another value than the remote engine has. It sends no request if they set none.
func (b *Broker) checkTopicDefaults(ctx context.Context, remedy string, names ...string) error {
	static := dynamicconfig.Levels{Static: b.cfg.Properties}
	var errs []error
	for _, config := range kafkaconfig.Topic() {
		value, _, isSet := static.Inherited(config.Synonym)
		if !isSet || !slices.Contains(names, config.Name) {
			continue
		}
		remote, isDynamic, err := b.remoteTopicDefault(ctx, config.Name)
		areUnlimited := strings.HasPrefix(value, "-") && strings.HasPrefix(remote, "-")
		areEqual := areUnlimited || config.Canonical(remote) == config.Canonical(value)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s is %s, but the engine's value cannot be read (%w): %s",
				config.Synonym, value, err, remedy))
		case !isDynamic && !areEqual:
			errs = append(errs, fmt.Errorf("%s is %s, but topics get %s from the engine: %s",
				config.Synonym, value, remote, remedy))
		}
	}
	return errors.Join(errs...)
}

// remoteTopicDefault returns the value that a new topic gets from the remote engine, and whether that is a dynamic
// config, which overrides a broker's file in Kafka too. It only validates the creation of a topic.
func (b *Broker) remoteTopicDefault(ctx context.Context, name string) (value string, isDynamic bool, err error) {
	const firstVersionWithConfigs = 5
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.ValidateOnly = firstVersionWithConfigs, true
	req.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: "brokerlab-" + b.incarnation, NumPartitions: 1, ReplicationFactor: -1},
	}
	resp, err := b.engine.Request(ctx, req)
	if err != nil {
		return "", false, err
	}
	validated, _ := resp.(*kmsg.CreateTopicsResponse)
	for i := range validated.Topics {
		topic := &validated.Topics[i]
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return "", false, err
		}
		for _, c := range topic.Configs {
			if c.Name == name && c.Value != nil {
				source := kmsg.ConfigSource(c.Source)
				return *c.Value, source == kmsg.ConfigSourceDynamicDefaultBrokerConfig, nil
			}
		}
	}
	return "", false, errors.New("it describes no configs of a new topic")
}
