package broker_test

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// topicConfig returns the value and the source of a config of the topic "t".
func topicConfig(t *testing.T, adm *kadm.Client, name string) string {
	t.Helper()
	const topic = "t"
	described, err := adm.DescribeTopicConfigs(testContext(t), topic)
	if err != nil || described[0].Err != nil {
		t.Fatalf("DescribeTopicConfigs(%s) = %v, %v", topic, described, err)
	}
	for _, c := range described[0].Configs {
		if c.Key == name {
			return fmt.Sprint(c.MaybeValue(), " ", c.Source)
		}
	}
	return "missing"
}

func TestTopicsOfASharedEngineInheritFromItAndFromClusterDefaults(t *testing.T) {
	t.Parallel()
	cfg := broker.EngineConfig{
		Listen: engineHost + ":0", Metadata: engineHost + ":0", Dir: t.TempDir(),
		Properties: map[string]string{"log.retention.hours": "100", "log.retention.bytes": "5000000000"},
	}
	bootstrap, metadata, stopEngine := startEngine(t, cfg)
	var stops []func()
	var b *broker.Broker
	for node := 1; node <= 3; node++ {
		var stop func()
		b, stop = startStoppable(t, proxyConfig(t, node, bootstrap, metadata, "log.segment.bytes=2000000"))
		stops = append(stops, stop)
	}
	ctx, cl := testContext(t), client(t, b.Addr("PLAINTEXT"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	adm := kadm.NewClient(cl)
	created, err := adm.CreateTopic(ctx, 1, 1, nil, "t")
	if c := created.Configs["retention.bytes"]; err != nil || c.MaybeValue() != "5000000000" {
		t.Fatalf("CreateTopic = %v with retention.bytes=%s, want the engine's value", err, c.MaybeValue())
	}
	for name, want := range map[string]string{
		"retention.ms": "360000000 DEFAULT_CONFIG", "retention.bytes": "5000000000 STATIC_BROKER_CONFIG",
		"segment.bytes": "104857600 DEFAULT_CONFIG", // a broker's file has no effect on the engine
	} {
		if got := topicConfig(t, adm, name); got != want {
			t.Errorf("%s = %s, want %s", name, got, want)
		}
	}

	small := []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("500")}}
	if altered, err := adm.AlterBrokerConfigs(ctx, small, 3); err != nil || !errors.Is(altered[0].Err, kerr.InvalidRequest) {
		t.Errorf("altering one broker = %v, %v, want INVALID_REQUEST", altered, err)
	}
	if altered, err := adm.AlterBrokerConfigs(ctx, small); err != nil || altered[0].Err != nil {
		t.Fatalf("altering all brokers = %v, %v", altered, err)
	}
	const want = "500 DYNAMIC_DEFAULT_BROKER_CONFIG"
	testenv.Eventually(t, "the cluster default", func() bool { return topicConfig(t, adm, "max.message.bytes") == want })
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 600)}).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("producing 600 bytes = %v, want MESSAGE_TOO_LARGE", err)
	}

	for _, stop := range stops {
		stop()
	}
	stopEngine()
	cfg.Properties = nil
	bootstrap, _, _ = startEngine(t, cfg)
	direct := kadm.NewClient(client(t, netip.MustParseAddrPort(bootstrap)))
	if got := topicConfig(t, direct, "max.message.bytes"); got != want {
		t.Errorf("after a restart without brokers, max.message.bytes = %s, want %s", got, want)
	}
	if got, want := topicConfig(t, direct, "retention.bytes"), "-1 DEFAULT_CONFIG"; got != want {
		t.Errorf("after a restart without the property, retention.bytes = %s, want %s", got, want)
	}
}

func TestAClusterDefaultReachesAnEngineThatWasDown(t *testing.T) {
	t.Parallel()
	const cluster = "MkU3OEVBNTcwNTJENDM2Qg"
	_, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0", ClusterID: cluster})
	cfg := broker.EngineConfig{Listen: fmt.Sprint(restartHost, ":", freePorts(t, 4)), ClusterID: cluster, Dir: t.TempDir()}
	bootstrap, _, stop := startEngine(t, cfg)
	b, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, metadata))
	r := dial(t, b.Addr("PLAINTEXT"))
	createWithReplicas(r, "t", []int32{1})
	stop()
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: new("-1")}},
	}}
	if got := roundTrip[*kmsg.IncrementalAlterConfigsResponse](r, alter).Resources[0]; got.ErrorCode != 0 {
		t.Fatalf("IncrementalAlterConfigs = %+v", got)
	}
	startEngine(t, cfg)
	direct := kadm.NewClient(client(t, netip.MustParseAddrPort(bootstrap)))
	testenv.Eventually(t, "the cluster default", func() bool { return topicConfig(t, direct, "retention.ms") == "-1 DYNAMIC_DEFAULT_BROKER_CONFIG" })
}
