package broker_test

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// startProxyOf starts a proxy in front of a cluster that does not identify as brokerlab engine, and so counts as Kafka.
// It returns a connection to the proxy, and the proxy's warnings.
func startProxyOf(t *testing.T, upstream string, properties ...string) (*rawConn, *searchableLog) {
	t.Helper()
	warnings := &searchableLog{}
	log := slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	cfg := configFromProperties(t, append(properties, "engine.bootstrap.servers="+upstream)...)
	cfg.Properties["c2VjcmV0"] = "" // a stray line of a secret, which no warning may list
	return dial(t, start(t, cfg, broker.WithLog(log)).Addr("PLAINTEXT")), warnings
}

// startUpstream starts a standalone broker for a proxy to use as its Kafka, and returns its address and a connection.
// It hides the default metadata topic, so the proxy needs visibleMetadataTopic or privateMetadataLog.
func startUpstream(t *testing.T, properties ...string) (string, *rawConn) {
	t.Helper()
	addr := start(t, configFromProperties(t, properties...)).Addr("PLAINTEXT")
	return addr.String(), dial(t, addr)
}

const (
	visibleMetadataTopic = "proxies"
	privateMetadataLog   = "metadata.bootstrap.servers="
)

func TestAProxyAutoCreatesATopicOnlyIfBothSidesAllowIt(t *testing.T) {
	t.Parallel()
	const forbid = "auto.create.topics.enable=false"
	for name, c := range map[string]struct {
		kafka, proxy   []string
		wantPartitions int
	}{
		"both allow":        {kafka: []string{"num.partitions=6"}, proxy: []string{"num.partitions=2"}, wantPartitions: 6},
		"Kafka forbids":     {kafka: []string{forbid}},
		"the proxy forbids": {proxy: []string{forbid}},
		"no ACL allows":     {proxy: []string{withAuthorizer}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			upstream, kafka := startUpstream(t, c.kafka...)
			proxy, _ := startProxyOf(t, upstream, append(c.proxy, privateMetadataLog)...)
			for topic, version := range map[string]int16{"implicit": 1, "explicit": 13} {
				roundTrip[kmsg.Response](proxy, &kmsg.MetadataRequest{
					Version: version, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}},
				})
				if got := len(fetchMetadata(kafka, topic).Topics[0].Partitions); got != c.wantPartitions {
					t.Errorf("partitions after Metadata v%d = %d, want %d", version, got, c.wantPartitions)
				}
			}
		})
	}
}

func TestAProxyAltersAndDescribesOnlyItsOwnBrokerConfigs(t *testing.T) {
	t.Parallel()
	upstream, _ := startUpstream(t)
	proxy, warnings := startProxyOf(t, upstream, privateMetadataLog, "num.partitions=2", "connections.max.idle.ms=700000")
	if !warnings.has("configs=[num.partitions]") || warnings.has("min.insync.replicas") {
		t.Error("want a warning about num.partitions alone")
	}
	mustAlter(proxy, "1", map[string]*string{"max.connections": new("50"), "listener.name.plaintext.max.connections": new("40")})
	kafkaConfigs := []string{"log.retention.ms", "num.partitions", "auto.create.topics.enable", "log.flush.interval.messages", "plugin.setting"}
	for _, name := range kafkaConfigs {
		for _, value := range []*string{new("1"), nil} {
			code, _ := alterBrokerConfigs(proxy, "1", map[string]*string{name: value, "max.connections": new("60")})
			if code != kerr.InvalidConfig.Code {
				t.Errorf("altering %s to %s = error %d, want INVALID_CONFIG", name, orNil(value), code)
			}
		}
	}
	if described := describeBrokerConfigs(proxy, "1", kafkaConfigs...); len(described) > 0 {
		t.Errorf("Kafka's configs = %v, want none", described)
	}
	described := describeBrokerConfigs(proxy, "1")
	for name, want := range map[string]string{
		"max.connections": "50", "listener.name.plaintext.max.connections": "40", "connections.max.idle.ms": "700000", "num.io.threads": "8",
	} {
		if got := described[name].Value; got == nil || *got != want {
			t.Errorf("%s = %s, want %s", name, orNil(got), want)
		}
	}
}

func TestAProxyWarnsOfStoredKafkaConfigsAndDeletesThem(t *testing.T) {
	t.Parallel()
	// A standalone broker stores these configs as the proxies of earlier releases did.
	const clusterID = "cluster.id=stored"
	dir := "log.dirs=" + t.TempDir()
	earlier, stop := startStoppable(t, configFromProperties(t, clusterID, dir))
	r := dial(t, earlier.Addr("PLAINTEXT"))
	mustAlter(r, "", map[string]*string{"min.insync.replicas": new("2")})
	for _, threads := range []string{"2", "4"} { // Kafka's rules would not allow the step back to 1
		mustAlter(r, "1", map[string]*string{"num.replica.fetchers": &threads})
	}
	stop()

	upstream, _ := startUpstream(t, clusterID)
	proxy, warnings := startProxyOf(t, upstream, privateMetadataLog, dir)
	for resource, name := range map[string]string{"": "min.insync.replicas", "1": "num.replica.fetchers"} {
		if !warnings.has("configs=[" + name + "]") {
			t.Errorf("no warning names %s", name)
		}
		if described := describeBrokerConfigs(proxy, resource, name); len(described) > 0 {
			t.Errorf("described configs = %v, want none", described)
		}
		mustAlter(proxy, resource, map[string]*string{"max.connections": new("50")})
		mustAlter(proxy, resource, map[string]*string{name: nil})
		if code, _ := alterBrokerConfigs(proxy, resource, map[string]*string{name: nil}); code != kerr.InvalidConfig.Code {
			t.Errorf("second deletion of %s = error %d, want INVALID_CONFIG", name, code)
		}
	}
}

func TestAProxyReportsKafkasFeaturesAndItsOwnMetadataVersion(t *testing.T) {
	t.Parallel()
	upstream, kafka := startUpstream(t, "metadata.version=3.9-IV0") // which has no other features
	proxy, _ := startProxyOf(t, upstream, privateMetadataLog)
	own := roundTrip[*kmsg.ApiVersionsResponse](proxy, versionsRequest(4)).FinalizedFeatures
	if len(own) != 1 || own[0].MaxVersionLevel != feature.Latest {
		t.Errorf("features = %+v, want only the proxy's metadata.version", own)
	}
	update := &kmsg.UpdateFeaturesRequest{Version: 2, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: 1},
	}}
	if code := roundTrip[*kmsg.UpdateFeaturesResponse](proxy, update).ErrorCode; code != kerr.InvalidUpdateVersion.Code {
		t.Errorf("UpdateFeatures = error %d, want INVALID_UPDATE_VERSION", code)
	}
	roundTrip[kmsg.Response](kafka, update)
	testenv.Eventually(t, "the proxy reports Kafka's new transaction.version", func() bool {
		features := roundTrip[*kmsg.ApiVersionsResponse](proxy, versionsRequest(4)).FinalizedFeatures
		return slices.ContainsFunc(features, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == "transaction.version" && f.MaxVersionLevel == 1
		})
	})
}

func TestAThrottledHeartbeatCausesAWarningThatNamesTheQuota(t *testing.T) {
	t.Parallel()
	for _, quota := range []string{"producer_byte_rate", "consumer_byte_rate"} {
		t.Run(quota, func(t *testing.T) {
			t.Parallel()
			upstream, kafka := startUpstream(t)
			createMetadataTopic(t, upstream, visibleMetadataTopic)
			_, warnings := startProxyOf(t, upstream, "metadata.topic="+visibleMetadataTopic, "broker.heartbeat.interval.ms=50")
			if warnings.has(quota) {
				t.Error("the proxy warned of a quota that is not set")
			}
			setByteRate(kafka, "ANONYMOUS", quota, 100)
			testenv.Eventually(t, "a warning names the quota", func() bool { return warnings.has(quota) })
		})
	}
}

func TestMetadataTopicsWithOneReplicaCauseAWarning(t *testing.T) {
	t.Parallel()
	for brokers, want := range map[int]bool{1: true, 2: false} {
		kafka := startFakeKafka(t, kfake.NumBrokers(brokers))
		_, warnings := startProxyOf(t, kafka.ListenAddrs()[0], "node.id=0")
		if got := warnings.has(`topics="[` + broker.DefaultMetadataTopic); got != want {
			t.Errorf("warned with %d Kafka brokers = %t, want %t", brokers, got, want)
		}
	}
}
