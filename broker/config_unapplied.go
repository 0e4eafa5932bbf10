package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/internal/base/wait"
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
		b.checkTopicDefaults(ctx, "give it to brokerlab engine --set, and remove it here",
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
// another value than the remote engine has. It sends no request if they set none. A proxy's Kafka that does not tell
// its value is taken to have the default.
func (b *Broker) checkTopicDefaults(ctx context.Context, remedy string, names ...string) error {
	static := dynamicconfig.Levels{Static: b.cfg.Properties}
	var errs []error
	for _, config := range kafkaconfig.Topic() {
		value, _, isSet := static.Inherited(config.Synonym)
		if !isSet || !slices.Contains(names, config.Name) {
			continue
		}
		synonyms := dynamicconfig.Synonyms(config.Synonym)
		key := synonyms[slices.IndexFunc(synonyms, func(s string) bool { _, ok := static.Static[s]; return ok })]
		equals := func(other string) bool {
			areUnlimited := strings.HasPrefix(value, "-") && strings.HasPrefix(other, "-")
			return areUnlimited || config.Canonical(other) == config.Canonical(value)
		}
		remote, isDynamic, err := b.remoteTopicDefault(ctx, config)
		isAssumed := b.isProxy() && equals(*config.Default)
		switch {
		case err != nil && !isAssumed:
			errs = append(errs, fmt.Errorf("%s is %s, but the engine's value cannot be read (%w): %s",
				key, static.Static[key], err, remedy))
		case err == nil && !isDynamic && !equals(remote):
			errs = append(errs, fmt.Errorf("%s is %s, but topics get %s as %s from the engine: %s",
				key, static.Static[key], remote, config.Name, remedy))
		}
	}
	return errors.Join(errs...)
}

// remoteTopicDefault returns the value that a new topic gets from the remote engine, and whether that is a dynamic
// config, which overrides a broker's file in Kafka too. It retries for a while after retriable errors.
func (b *Broker) remoteTopicDefault(
	ctx context.Context, config kafkaconfig.ResourceConfig,
) (value string, isDynamic bool, err error) {
	const pause, limit = 250 * time.Millisecond, 5 * time.Second
	read, name := b.engineTopicDefault, config.Name
	if b.isProxy() {
		read, name = b.kafkaBrokerConfig, config.Synonym
	}
	_, waitErr := wait.PollAt(ctx, pause, limit, func() (bool, error) {
		value, isDynamic, err = read(ctx, name)
		refusal, isRefusal := errors.AsType[*kerr.Error](err)
		return err == nil || isRefusal && !refusal.Retriable, nil
	})
	return value, isDynamic, cmp.Or(err, waitErr)
}

// kafkaBrokerConfig describes a config of the proxy's Kafka broker, or of another one while that is down.
func (b *Broker) kafkaBrokerConfig(ctx context.Context, name string) (value string, isDynamic bool, err error) {
	node := b.cfg.NodeID
	if live := b.engine.LiveKafkaNodes(); len(live) > 0 && !slices.Contains(live, node) {
		node = live[0]
	}
	cl, err := b.cfg.Engine.newClient()
	if err != nil {
		return "", false, err
	}
	defer cl.Close()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(node)), ConfigNames: []string{name},
	}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return "", false, err
	}
	for _, resource := range resp.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return "", false, err
		}
		for _, c := range resource.Configs {
			if c.Name == name && c.Value != nil {
				return *c.Value, c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig, nil
			}
		}
	}
	return "", false, errors.New("it does not describe that config")
}

// engineTopicDefault reads the default of a topic config from a brokerlab engine. It only validates the creation of a
// topic.
func (b *Broker) engineTopicDefault(ctx context.Context, name string) (value string, isDynamic bool, err error) {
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
