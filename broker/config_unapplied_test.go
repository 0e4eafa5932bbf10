package broker_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// wantRefusedOutsideALab checks that a broker refuses key, and starts with [broker.WithUnappliedConfigs].
func wantRefusedOutsideALab(t *testing.T, cfg *broker.Config, key string) {
	t.Helper()
	b, err := broker.New(cfg)
	if err == nil {
		err = b.Shutdown(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), key) {
		t.Errorf("New() = %v, want an error about %s", err, key)
	}
	_, stop := startStoppable(t, cfg, broker.WithUnappliedConfigs())
	stop()
}

func TestABrokerRefusesAJavaPolicy(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"create.topic.policy.class.name", "alter.config.policy.class.name", "client.quota.callback.class"} {
		text := "listeners=PLAINTEXT://127.0.0.1:0\n" + key + "=com.example.Mine\n"
		wantRefusedOutsideALab(t, loadConfig(t, text), key)
		start(t, loadConfig(t, text, key+"="))
	}
}

func TestABrokerRefusesATopicDefaultThatItsEngineLacks(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Nodes: 1, Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	for property, key := range map[string]string{
		"log.message.timestamp.type=LogAppendTime": "log.message.timestamp.type",
		"log.retention.hours=-1":                   "log.retention.hours",
	} {
		wantRefusedOutsideALab(t, proxyConfig(t, 1, bootstrap, metadata, property), key)
	}
	start(t, proxyConfig(t, 1, bootstrap, metadata, "log.retention.hours=168", "log.cleanup.policy=delete"))
}

func TestABrokerDoesNotAssumeTheRetentionOfAFullEngine(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{
		Nodes: 1, Listen: engineHost + ":0", Metadata: engineHost + ":0", Dir: t.TempDir(),
		Properties: map[string]string{"log.retention.ms": "3600000"},
	})
	b, stop := startStoppable(t, proxyConfig(t, 1, bootstrap, metadata))
	adm := kadm.NewClient(client(t, b.Addr("PLAINTEXT")))
	for partitions := int32(4096); partitions > 0; partitions /= 2 { // fills a limit of up to 8191
		_, _ = adm.CreateTopic(testContext(t), partitions, 1, nil, fmt.Sprint("t", partitions))
	}
	if _, err := adm.CreateTopic(testContext(t), 1, 1, nil, "last"); !errors.Is(err, kerr.PolicyViolation) {
		t.Skipf("the descriptor limit of this process leaves the engine too much room: %v", err)
	}
	stop()
	wantRefusedOutsideALab(t, proxyConfig(t, 1, bootstrap, metadata, "log.retention.hours=168"), "log.retention.hours")
}

func TestASharedEngineAppliesAppendTimesAndItsBrokerKeepsTopics(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{
		Nodes: 1, Listen: engineHost + ":0", Metadata: engineHost + ":0",
		Properties: map[string]string{"log.message.timestamp.type": "LogAppendTime", "log.retention.ms": "-1"},
	})
	b := start(t, proxyConfig(t, 1, bootstrap, metadata,
		"log.message.timestamp.type=LogAppendTime", "log.retention.hours=-1", "delete.topic.enable=FALSE"))
	ctx, cl := testContext(t), client(t, b.Addr("PLAINTEXT"), kgo.ConsumeTopics("t"))
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if _, err := adm.DeleteTopic(ctx, "t"); !errors.Is(err, kerr.TopicDeletionDisabled) {
		t.Errorf("DeleteTopic() = %v, want TOPIC_DELETION_DISABLED", err)
	}
	if records := cl.PollFetches(ctx).Records(); len(records) != 1 || records[0].Attrs.TimestampType() != 1 {
		t.Errorf("fetched %+v, want one record with LogAppendTime", records)
	}
}

func TestASpaceAfterTrueDoesNotDisableTheDeletionOfTopics(t *testing.T) {
	t.Parallel()
	b := start(t, loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\ndelete.topic.enable=true \n"))
	_, err := kadm.NewClient(client(t, b.Addr("PLAINTEXT"))).DeleteTopic(testContext(t), "t")
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("DeleteTopic() = %v, want UNKNOWN_TOPIC_OR_PARTITION", err)
	}
}

func TestAProxyRefusesOnlyATimestampTypeThatKafkaLacks(t *testing.T) {
	t.Parallel()
	const key, create, logAppend = "log.message.timestamp.type", "CreateTime", "LogAppendTime"
	for name, c := range map[string]struct {
		kafka, proxy string
		firstError   *kerr.Error
		remedy       string
	}{
		"the same":                  {kafka: logAppend, proxy: logAppend},
		"another":                   {kafka: logAppend, proxy: create, remedy: "set it on Kafka"},
		"after a retriable error":   {kafka: logAppend, proxy: logAppend, firstError: kerr.RequestTimedOut},
		"the default, not told":     {kafka: create, proxy: create, firstError: kerr.ClusterAuthorizationFailed},
		"not the default, not told": {kafka: create, proxy: logAppend, firstError: kerr.ClusterAuthorizationFailed, remedy: key},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kafka := startFakeKafka(t, kfake.BrokerConfigs(map[string]string{key: c.kafka}))
			kafka.ControlKey(kmsg.CreateTopics.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				kafka.KeepControl()
				refused := []kmsg.CreateTopicsResponseTopic{{ErrorCode: kerr.PolicyViolation.Code}}
				return &kmsg.CreateTopicsResponse{Version: req.GetVersion(), Topics: refused}, nil, req.(*kmsg.CreateTopicsRequest).ValidateOnly
			})
			kafka.ControlKey(kmsg.DescribeConfigs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				resource := req.(*kmsg.DescribeConfigsRequest).Resources[0]
				if c.firstError == nil || !slices.Contains(resource.ConfigNames, key) {
					return nil, nil, false
				}
				return &kmsg.DescribeConfigsResponse{Version: req.GetVersion(), Resources: []kmsg.DescribeConfigsResponseResource{
					{ErrorCode: c.firstError.Code, ResourceType: resource.ResourceType, ResourceName: resource.ResourceName},
				}}, nil, true
			})
			checkStart(t, configFromProperties(t, "node.id=0", "engine.bootstrap.servers="+kafka.ListenAddrs()[0], key+"="+c.proxy), c.remedy)
		})
	}
}
