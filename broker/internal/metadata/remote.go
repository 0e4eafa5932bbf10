package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// Remote is the location of a log that several brokers share, in a cluster that speaks the Kafka protocol.
type Remote struct {
	// Servers holds the cluster's bootstrap addresses, as host:port.
	Servers []string
	// Topic is the topic of the log. Two more topics have this name with the suffixes _snapshots and _heartbeats.
	// Missing topics are created.
	Topic string
	// Client holds the options for connecting, such as TLS, SASL or a dialer.
	Client []kgo.Opt
	// IsKafka is set if the cluster is known to be Apache Kafka. A topic with one replica then causes a warning.
	IsKafka bool
	// HiddenPrefix is the start of the topic names that every broker hides from its clients. If it is set, a log that
	// other clients could use does not open.
	HiddenPrefix string
}

func (r *Remote) connect() (*kafkaClient, error) {
	return newKafkaClient(remoteOverhead, append([]kgo.Opt{kgo.SeedBrokers(r.Servers...)}, r.Client...)...)
}

// openRemote connects to a shared log and creates any missing topics. After retriable errors it tries again until ctx
// ends.
func openRemote(ctx context.Context, r *Remote, log *slog.Logger) (*topicLog, error) {
	k, err := r.connect()
	if err != nil {
		return nil, err
	}
	l := &topicLog{kafka: k, topic: r.Topic, remote: r}
	err = l.retryUntilReachable(ctx, log, func(ctx context.Context) error {
		if exposed := l.checkExposure(ctx); exposed != nil {
			return exposed
		}
		return l.ensureTopics(ctx, log)
	})
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	return l, nil
}

// retryUntilReachable calls the attempt function until an attempt succeeds, an attempt fails with an error that is not
// retriable, or ctx ends. If ctx ends, it reports the error of the last attempt that ctx did not interrupt, if there
// was such an attempt. It must be used only for a shared log.
func (l *topicLog) retryUntilReachable(
	ctx context.Context, log *slog.Logger, attempt func(context.Context) error,
) error {
	var lastErr error // error of the last attempt that ctx did not interrupt
	nextWarning := time.Now().Add(time.Second)
	for {
		err := attempt(ctx)
		if err == nil || !isRetriable(err) {
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("metadata log at %s: %w", strings.Join(l.remote.Servers, ","), cmp.Or(lastErr, err))
		}
		lastErr = err
		// Warn once a minute, but not in the first second, because a new topic takes a moment to become available.
		if time.Now().After(nextWarning) {
			nextWarning = nextWarning.Add(time.Minute)
			log.Warn("waiting for the metadata log", slog.String("servers", strings.Join(l.remote.Servers, ",")),
				slog.Any("error", err))
		}
		sleep(ctx, retryBackoff)
	}
}

// retryBackoff is the wait between two attempts.
const retryBackoff = 250 * time.Millisecond

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) { _ = wait.Sleep(ctx, d) }

// logTopicConfigs returns the configs of the log and snapshot topics. Retention is off, because only the store may
// truncate them, after a snapshot.
func logTopicConfigs() map[string]string {
	return map[string]string{
		"cleanup.policy":    "delete",
		"retention.ms":      "-1",
		"retention.bytes":   "-1",
		"max.message.bytes": strconv.Itoa(maxBatchBytes + 1<<10),
		"segment.bytes":     strconv.Itoa(2 * maxBatchBytes), // disk space is freed only in whole segments
	}
}

// heartbeatTopicConfigs returns the configs of the heartbeat topic. Retention is short, because old heartbeats are
// useless.
func heartbeatTopicConfigs() map[string]string {
	return map[string]string{
		"cleanup.policy": "delete",
		"retention.ms":   strconv.FormatInt((10 * time.Minute).Milliseconds(), 10),
		"segment.bytes":  strconv.Itoa(1 << 20),
	}
}

// ensureTopics creates the missing topics, with one replica per broker up to three, and finds their leaders. Other
// brokers may do the same concurrently.
func (l *topicLog) ensureTopics(ctx context.Context, log *slog.Logger) error {
	var unreplicated []string
	for _, t := range []struct {
		name    string
		configs map[string]string
	}{
		{l.topic, logTopicConfigs()},
		{l.snapshotTopic(), logTopicConfigs()},
		{l.heartbeatTopic(), heartbeatTopicConfigs()},
	} {
		err := l.ensureTopic(ctx, log, t.name, t.configs)
		if err != nil {
			return err
		}
		leader, err := l.kafka.findLeader(ctx, t.name)
		if err != nil {
			return err
		}
		if leader.replicas == 1 {
			unreplicated = append(unreplicated, t.name)
		}
	}
	if l.remote.IsKafka && len(unreplicated) > 0 {
		log.Warn("metadata topics have one replica, so all proxy brokers depend on one Kafka broker: "+
			"if Kafka has more, add replicas there with kafka-reassign-partitions.sh", slog.Any("topics", unreplicated))
	}
	return nil
}

// ensureTopic creates a topic if it is missing, with one replica per broker up to three. If the log or snapshot topic
// already exists, it checks that topic's configs.
func (l *topicLog) ensureTopic(ctx context.Context, log *slog.Logger, name string, configs map[string]string) error {
	_, err := l.kafka.describe(ctx, name)
	if err == nil && name == l.heartbeatTopic() {
		return nil // the heartbeat topic may lose records, so its configs are not checked
	}
	if err == nil {
		return l.checkTopic(ctx, name, configs)
	}
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	brokers, err := l.listBrokers(ctx)
	if err != nil {
		return err
	}
	replicas := min(len(brokers), 3)
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	t.NumPartitions = 1
	t.ReplicationFactor = int16(replicas)
	addConfig := func(k, v string) {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = k, &v
		t.Configs = append(t.Configs, c)
	}
	for k, v := range configs {
		addConfig(k, v)
	}
	addConfig("min.insync.replicas", strconv.Itoa(max(replicas-1, 1)))
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = int32(produceTimeout.Milliseconds())
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, l.kafka.client)
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	if len(resp.Topics) != 1 {
		return fmt.Errorf("create topic %s: the response has %d topics", name, len(resp.Topics))
	}
	switch err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); {
	case err == nil:
		log.Info("created metadata topic", slog.String("topic", name), slog.Int("replicas", replicas))
	case errors.Is(err, kerr.TopicAlreadyExists): // another broker has just created the topic
	default:
		if m := resp.Topics[0].ErrorMessage; m != nil {
			return fmt.Errorf("create topic %s: %w: %s", name, err, *m)
		}
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}

// listBrokers returns the cluster's live brokers. It fails if there are none.
func (l *topicLog) listBrokers(ctx context.Context) ([]kmsg.MetadataResponseBroker, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // an empty list requests no topics, only the brokers
	resp, err := req.RequestWith(ctx, l.kafka.client)
	if err != nil {
		return nil, fmt.Errorf("find the brokers of the metadata log: %w", err)
	}
	if len(resp.Brokers) == 0 {
		return nil, errors.New("the cluster of the metadata log lists no broker")
	}
	return resp.Brokers, nil
}

// checkTopic returns a permanentError if an existing topic's cleanup policy or retention differs from the given
// configs, because the topic could then lose records.
func (l *topicLog) checkTopic(ctx context.Context, name string, configs map[string]string) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, name
	r.ConfigNames = []string{"cleanup.policy", "retention.ms", "retention.bytes"}
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(ctx, l.kafka.client)
	if err != nil {
		return fmt.Errorf("check topic %s: %w", name, err)
	}
	if len(resp.Resources) != 1 {
		return fmt.Errorf("check topic %s: the response has %d topics", name, len(resp.Resources))
	}
	if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil {
		return fmt.Errorf("check topic %s: %w", name, err)
	}
	for _, c := range resp.Resources[0].Configs {
		if want, ok := configs[c.Name]; ok && c.Value != nil && *c.Value != want {
			return permanentError{
				fmt.Errorf("topic %s has %s=%s, but the metadata log needs %s", name, c.Name, *c.Value, want),
			}
		}
	}
	return nil
}
