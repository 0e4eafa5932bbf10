package broker_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// engineHost is the address of the engines in these tests. No broker uses it, so it must never appear in a response to
// a client.
const engineHost = "127.0.0.9"

// startEngine runs an engine, by default for three brokers, until the test ends or the returned stop function is
// called. It returns the addresses of the engine and of the metadata log; the latter is "" unless cfg.Metadata is set.
func startEngine(t *testing.T, cfg broker.EngineConfig) (bootstrap, metadata string, stop func()) {
	t.Helper()
	ready := make(chan [2]string, 1)
	cfg.Nodes = cmp.Or(cfg.Nodes, 3)
	cfg.Log = cmp.Or(cfg.Log, testLog(t))
	cfg.Ready = func(b, m string) { ready <- [2]string{b, m} }
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- broker.ServeEngine(ctx, cfg) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("ServeEngine() = %v", err)
		}
	})
	t.Cleanup(stop)
	select {
	case addrs := <-ready:
		return addrs[0], addrs[1], stop
	case err := <-ended:
		ended <- nil // lets the cleanup finish
		t.Fatalf("ServeEngine() = %v", err)
	case <-time.After(time.Minute):
		t.Fatal("the engine is not ready")
	}
	return "", "", nil
}

// proxyConfig returns the configuration of a proxy broker with the given node ID, in front of the engine at bootstrap
// and the metadata log at metadata. The broker's listeners are PLAINTEXT and the inter-broker listener INTERNAL.
func proxyConfig(t *testing.T, node int, bootstrap, metadata string, extraProperties ...string) *broker.Config {
	t.Helper()
	cfg, err := broker.LoadConfig("", append([]string{
		fmt.Sprint("node.id=", node), "listeners=PLAINTEXT://127.0.0.1:0,INTERNAL://127.0.0.1:0", "kernel.accounting=off",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT", "inter.broker.listener.name=INTERNAL",
		fmt.Sprint("broker.rack=r", node), "engine.bootstrap.servers=" + bootstrap, "metadata.bootstrap.servers=" + metadata,
		"broker.heartbeat.interval.ms=200", "broker.session.timeout.ms=3000", "num.network.threads=1",
	}, extraProperties...), true)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// startThreeProxies starts an engine and the proxy brokers 1, 2 and 3 in front of it. It returns the brokers and, at
// the same indexes, the functions that stop them. Each broker knows the others by then.
func startThreeProxies(t *testing.T) (brokers [3]*broker.Broker, stops [3]func()) {
	t.Helper()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	for i := range brokers {
		brokers[i], stops[i] = startStoppable(t, proxyConfig(t, i+1, bootstrap, metadata))
	}
	awaitEachOther(t, brokers[:]...)
	return brokers, stops
}

// awaitEachOther waits until each broker lists all of them. A broker is ready before the others have read its
// registration from the metadata log.
func awaitEachOther(t *testing.T, brokers ...*broker.Broker) {
	t.Helper()
	noTopics := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}
	for _, b := range brokers {
		r := dial(t, b.Addr("PLAINTEXT"))
		testenv.Eventually(t, "each broker to list the others", func() bool {
			return len(roundTrip[*kmsg.MetadataResponse](r, noTopics).Brokers) == len(brokers)
		})
		r.close()
	}
}

// startStoppable is like start, but also returns a function that stops the broker before the test ends.
func startStoppable(t *testing.T, cfg *broker.Config, opts ...broker.Option) (*broker.Broker, func()) {
	t.Helper()
	b, err := broker.New(cfg, append([]broker.Option{broker.WithLog(testLog(t))}, opts...)...)
	if err != nil {
		t.Fatalf("New: %v", err)
	}
	served := make(chan error, 1)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	go func() { served <- b.Serve(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	t.Cleanup(stop)
	select {
	case <-b.Ready():
	case err := <-served:
		served <- nil // lets the cleanup finish
		t.Fatalf("Serve: %v", err)
	}
	return b, stop
}

// fetchMetadata returns the Metadata response for the named topics, or for all topics if none is named.
func fetchMetadata(r *rawConn, topics ...string) *kmsg.MetadataResponse {
	r.t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{}
	for _, name := range topics {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		req.Topics = append(req.Topics, topic)
	}
	if len(topics) == 0 {
		req.Topics = nil
	}
	return roundTrip[*kmsg.MetadataResponse](r, req)
}

func TestClientsGetProxyAddressesOfTheirListener(t *testing.T) {
	t.Parallel()
	brokers, stops := startThreeProxies(t)
	ctx := testContext(t)
	adm := kadm.NewClient(client(t, brokers[0].Addr("PLAINTEXT")))
	// With 60 partitions, the chance that broker 3 leads none is below 1 in 10¹⁰.
	if _, err := adm.CreateTopic(ctx, 60, 1, nil, "spread"); err != nil {
		t.Fatal(err)
	}
	for _, listener := range []string{"PLAINTEXT", "INTERNAL"} {
		for i, b := range brokers {
			r := dial(t, b.Addr(listener))
			resp := fetchMetadata(r, "spread")
			if len(resp.Brokers) != 3 || resp.ControllerID < 1 || resp.ControllerID > 3 {
				t.Fatalf("Metadata of broker %d by %s = %+v, controller %d, want three brokers", i+1, listener, resp.Brokers, resp.ControllerID)
			}
			for _, listed := range resp.Brokers {
				want := brokers[listed.NodeID-1].Addr(listener)
				if listed.Host != "127.0.0.1" || listed.Port != int32(want.Port()) || *listed.Rack != fmt.Sprint("r", listed.NodeID) {
					t.Errorf("Metadata of broker %d by %s has %+v, want %v", i+1, listener, listed, want)
				}
			}
			for _, p := range resp.Topics[0].Partitions {
				if p.ErrorCode != 0 || p.Leader < 1 || len(p.OfflineReplicas) != 0 {
					t.Errorf("partition %+v, want a leader and nothing offline", p)
				}
			}
		}
	}
	ledBy3 := func(p kmsg.MetadataResponseTopicPartition) bool { return slices.Equal(p.Replicas, []int32{3}) }
	stops[2]()
	r := dial(t, brokers[0].Addr("PLAINTEXT"))
	var resp *kmsg.MetadataResponse
	testenv.Eventually(t, "broker 1 knows that broker 3 has left", func() bool {
		resp = fetchMetadata(r, "spread")
		return len(resp.Brokers) == 2
	})
	if resp.ControllerID == 3 {
		t.Errorf("Metadata = %+v, controller %d, want the brokers 1 and 2", resp.Brokers, resp.ControllerID)
	}
	for _, p := range resp.Topics[0].Partitions {
		leaderless := p.Leader == -1 && p.ErrorCode == kerr.LeaderNotAvailable.Code && slices.Equal(p.OfflineReplicas, []int32{3})
		if leaderless != ledBy3(p) || !leaderless && p.ErrorCode != 0 {
			t.Errorf("partition %+v, want LEADER_NOT_AVAILABLE where broker 3 leads, and nowhere else", p)
		}
	}
	if !slices.ContainsFunc(resp.Topics[0].Partitions, ledBy3) {
		t.Error("broker 3 leads no partition: nothing was tried")
	}
	cluster := kmsg.NewPtrDescribeClusterRequest()
	cluster.Version, cluster.IncludeFencedBrokers = 2, true
	if got := roundTrip[*kmsg.DescribeClusterResponse](r, cluster).Brokers; len(got) != 3 || got[0].IsFenced || !got[2].IsFenced {
		t.Errorf("DescribeCluster = %+v, want broker 3 fenced", got)
	}
	cluster.IncludeFencedBrokers = false
	if got := roundTrip[*kmsg.DescribeClusterResponse](r, cluster).Brokers; len(got) != 2 {
		t.Errorf("DescribeCluster = %+v, want two", got)
	}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version = 4
	for i := range 20 {
		find.CoordinatorKeys = append(find.CoordinatorKeys, fmt.Sprint("group-", i))
	}
	found := map[int32]int{}
	for _, c := range roundTrip[*kmsg.FindCoordinatorResponse](r, find).Coordinators {
		found[c.NodeID]++
		if (c.NodeID == -1) != (c.ErrorCode == kerr.CoordinatorNotAvailable.Code) || c.NodeID == -1 && c.Host != "" {
			t.Errorf("coordinator = %+v, want an address or COORDINATOR_NOT_AVAILABLE", c)
		}
	}
	if found[-1] == 0 || found[3] != 0 || found[1]+found[2] == 0 {
		t.Errorf("coordinators by node = %v, want those of node 3 not available", found)
	}
	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Version = 2
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	got := roundTrip[*kmsg.DescribeQuorumResponse](r, quorum)
	if p := got.Topics[0].Partitions[0]; p.LeaderID != 1 || len(p.CurrentVoters) != 1 || len(p.Observers) != 1 || p.Observers[0].ReplicaID != 2 || len(got.Nodes) != 2 {
		t.Errorf("DescribeQuorum = %+v, want broker 1 with 2 as an observer", got)
	}
}

func TestClientProducesAndConsumesAcrossAllProxies(t *testing.T) {
	t.Parallel()
	brokers, _ := startThreeProxies(t)
	ctx := testContext(t)
	c := client(t, brokers[1].Addr("PLAINTEXT"), kgo.ConsumeTopics("wide"), kgo.ConsumerGroup("readers"), kgo.DefaultProduceTopic("wide"),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if _, err := kadm.NewClient(c).CreateTopic(ctx, 6, 1, nil, "wide"); err != nil {
		t.Fatal(err)
	}
	const n = 120
	for i := range n {
		if err := c.ProduceSync(ctx, kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
			t.Fatalf("produce: %v", err)
		}
	}
	got, partitions := map[string]bool{}, map[int32]bool{}
	for len(got) < n {
		f := c.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("poll: %v", err)
		}
		for r := range f.RecordsAll() {
			got[string(r.Value)], partitions[r.Partition] = true, true
		}
	}
	if len(partitions) != 6 {
		t.Errorf("records came from partitions %v, want all six", partitions)
	}
	// The engine sees only connections from brokers, but a member's host must be the client's address.
	groups, err := kadm.NewClient(c).DescribeGroups(ctx, "readers")
	if err != nil || len(groups["readers"].Members) != 1 || groups["readers"].Members[0].ClientHost != "/127.0.0.1" {
		t.Errorf("DescribeGroups = %+v, %v, want one member at /127.0.0.1", groups["readers"], err)
	}
}

func TestMetadataLogTopicsAreHidden(t *testing.T) {
	t.Parallel()
	// the engine also stores the metadata log
	bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0"})
	b, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, bootstrap))
	ctx := testContext(t)
	adm := kadm.NewClient(client(t, b.Addr("PLAINTEXT")))
	if _, err := adm.CreateTopic(ctx, 1, 1, nil, "seen"); err != nil {
		t.Fatal(err)
	}
	const logTopic = "__brokerlab_metadata"
	r := dial(t, b.Addr("PLAINTEXT"))
	if topics := fetchMetadata(r).Topics; len(topics) != 1 || *topics[0].Topic != "seen" {
		t.Errorf("Metadata of all = %+v, want seen alone", topics)
	}
	if got := fetchMetadata(r, logTopic).Topics[0]; got.ErrorCode != kerr.UnknownTopicOrPartition.Code || len(got.Partitions) != 0 {
		t.Errorf("Metadata of the log = %+v, want UNKNOWN_TOPIC_OR_PARTITION", got)
	}
	for _, name := range []string{logTopic, logTopic + "_heartbeats", logTopic + "_of_another"} {
		if _, err := adm.CreateTopic(ctx, 1, 1, nil, name); !strings.Contains(fmt.Sprint(err), "INVALID_TOPIC_EXCEPTION") {
			t.Errorf("CreateTopic(%s) = %v, want INVALID_TOPIC_EXCEPTION", name, err)
		}
	}
	// Every API must treat the topics of the metadata log as nonexistent.
	for _, req := range []kmsg.Request{
		&kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{{Topic: logTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{}}}}},
		&kmsg.FetchRequest{Version: 12, ReplicaID: -1, Topics: []kmsg.FetchRequestTopic{{Topic: logTopic, Partitions: []kmsg.FetchRequestTopicPartition{{}}}}},
		&kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: logTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}}}},
		&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{logTopic}},
		&kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new(logTopic)}}},
		&kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: logTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}},
		&kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: logTopic, Count: 5}}},
		&kmsg.OffsetForLeaderEpochRequest{Version: 4, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: logTopic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{}}}}},
		&kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: logTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}}}},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: logTopic, Partitions: []int32{0}}}},
		&kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: logTopic}}, ResponsePartitionLimit: 10},
		&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: logTopic}}},
		&kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: logTopic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("1")}}}}},
	} {
		resp := roundTrip[kmsg.Response](r, req)
		if codes := innermostErrorCodes(reflect.ValueOf(resp).Elem()); !slices.Equal(codes, []int16{kerr.UnknownTopicOrPartition.Code}) {
			t.Errorf("%s v%d = %+v, want UNKNOWN_TOPIC_OR_PARTITION alone", kmsg.NameForKey(req.Key()), req.GetVersion(), resp)
		}
	}
	page := roundTrip[*kmsg.DescribeTopicPartitionsResponse](r, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000})
	if len(page.Topics) != 1 || *page.Topics[0].Topic != "seen" {
		t.Errorf("DescribeTopicPartitions of all = %+v, want seen alone", page.Topics)
	}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version = 4
	for i := range 50 {
		find.CoordinatorKeys = append(find.CoordinatorKeys, fmt.Sprint("group-", i))
	}
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Version = 1
	join.MemberID = "AAAAAAAAAAAAAAAAAAAAAQ"
	join.RebalanceTimeoutMillis = 60_000
	for _, coordinator := range roundTrip[*kmsg.FindCoordinatorResponse](r, find).Coordinators {
		// pick a group whose coordinator is broker 1; the other keys belong to nodes without a proxy broker
		if coordinator.ErrorCode == 0 {
			join.Group = coordinator.Key
		}
	}
	join.SubscribedTopicRegex, join.Topics = new(".*"), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	testenv.Eventually(t, "the member to have its topic", func() bool {
		resp := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, join)
		if resp.ErrorCode != 0 {
			t.Fatalf("ConsumerGroupHeartbeat = %+v", resp)
		}
		join.MemberEpoch = resp.MemberEpoch
		join.SubscribedTopicRegex = nil
		join.Topics = nil
		if resp.Assignment == nil || len(resp.Assignment.Topics) == 0 {
			return false
		}
		if len(resp.Assignment.Topics) != 1 {
			t.Errorf("the member of .* has %+v, want one topic", resp.Assignment.Topics)
		}
		return true
	})
}

// innermostErrorCodes returns the distinct error codes of the most deeply nested parts of a response, sorted.
func innermostErrorCodes(v reflect.Value) []int16 {
	var codes []int16
	hasNestedParts := false
	for _, f := range v.Fields() {
		if f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct && f.Len() > 0 {
			for j := range f.Len() {
				codes = append(codes, innermostErrorCodes(f.Index(j))...)
			}
			hasNestedParts = true
		}
	}
	if f := v.FieldByName("ErrorCode"); f.IsValid() && !hasNestedParts {
		codes = append(codes, int16(f.Int()))
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

func TestAFeatureIsUpgradedOnceEveryLiveBrokerSupportsIt(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	_, stopOld := startStoppable(t, proxyConfig(t, 3, bootstrap, metadata, "supported.metadata.version.max=4.3"))
	b, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, metadata))
	r := dial(t, b.Addr("PLAINTEXT"))
	update := kmsg.NewPtrUpdateFeaturesRequest()
	update.Version = 1
	update.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "metadata.version", MaxVersionLevel: 32, UpgradeType: 1}}
	for _, validate := range []bool{true, false} {
		update.ValidateOnly = validate
		resp := roundTrip[*kmsg.UpdateFeaturesResponse](r, update)
		const want = "The update failed for all features since the following feature had an error: " +
			"Invalid update version 32 for feature metadata.version. Broker 3 only supports versions 7-30"
		if resp.ErrorCode != kerr.InvalidUpdateVersion.Code || *resp.ErrorMessage != want {
			t.Errorf("UpdateFeatures, validate %v = %d %q, want %q", validate, resp.ErrorCode, *resp.ErrorMessage, want)
		}
	}
	stopOld()
	if resp := roundTrip[*kmsg.UpdateFeaturesResponse](r, update); resp.ErrorCode != 0 {
		t.Errorf("UpdateFeatures without broker 3 = %d %q", resp.ErrorCode, *resp.ErrorMessage)
	}
	_, err := broker.New(proxyConfig(t, 3, bootstrap, metadata, "supported.metadata.version.max=4.3"), broker.WithLog(testLog(t)))
	if err == nil || !strings.Contains(err.Error(), "metadata.version") {
		t.Errorf("New() of the older broker = %v, want it refused for metadata.version", err)
	}
}

func TestUnregisteredBrokerIsRemovedUnlessStillRunning(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	b, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, metadata))
	_, stopOther := startStoppable(t, proxyConfig(t, 2, bootstrap, metadata))
	stopOther()
	r := dial(t, b.Addr("PLAINTEXT"))
	brokers := func() []kmsg.DescribeClusterResponseBroker {
		cluster := kmsg.NewPtrDescribeClusterRequest()
		cluster.Version, cluster.IncludeFencedBrokers = 2, true
		return roundTrip[*kmsg.DescribeClusterResponse](r, cluster).Brokers
	}
	testenv.Eventually(t, "broker 1 to see that broker 2 is fenced", func() bool {
		got := brokers()
		return len(got) == 2 && got[1].IsFenced
	})
	for _, c := range []struct {
		id      int32
		code    int16
		message string
	}{{2, 0, ""}, {2, kerr.BrokerIDNotRegistered.Code, "Broker ID 2 is not currently registered"}, {1, 0, ""}} {
		resp := roundTrip[*kmsg.UnregisterBrokerResponse](r, &kmsg.UnregisterBrokerRequest{BrokerID: c.id})
		if resp.ErrorCode != c.code || resp.ErrorMessage == nil || *resp.ErrorMessage != c.message {
			t.Errorf("UnregisterBroker(%d) = %+v, want %d %q", c.id, resp, c.code, c.message)
		}
	}
	testenv.Eventually(t, "broker 1, which lives, to be registered again", func() bool {
		got := brokers()
		return len(got) == 1 && got[0].NodeID == 1 && !got[0].IsFenced
	})
}

func TestClusterWideChangesApplyToEveryBroker(t *testing.T) {
	t.Parallel()
	brokers, _ := startThreeProxies(t)
	held := dial(t, brokers[1].Addr("INTERNAL")) // before the limit, which a closing connection of the start could still fill
	roundTrip[*kmsg.ApiVersionsResponse](held, versionsRequest(3))
	if code, message := alterBrokerConfigs(dial(t, brokers[0].Addr("PLAINTEXT")), "", map[string]*string{"max.connections.per.ip": new("1")}); code != 0 {
		t.Fatalf("alter: %d %s", code, message)
	}
	testenv.Eventually(t, "broker 2 to refuse a second connection", func() bool {
		r := dial(t, brokers[1].Addr("INTERNAL"))
		defer r.close()
		if _, err := r.conn.Write(encodeFrame(18, 0, false, nil)); err != nil {
			return true
		}
		_, err := r.readResponse(false)
		return err != nil
	})
	roundTrip[*kmsg.ApiVersionsResponse](held, versionsRequest(3))
}

func TestFencedBrokerRefusesNewClientsUntilCaughtUp(t *testing.T) {
	t.Parallel()
	bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0"})
	dir := t.TempDir()
	metadata, _, stopLog := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Dir: dir})
	b, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, metadata, "metrics.listener=127.0.0.1:0"))
	openConn := dial(t, b.Addr("PLAINTEXT"))
	roundTrip[*kmsg.ApiVersionsResponse](openConn, versionsRequest(3))
	stopLog()
	admits := func(listener string) bool { return admitsNewClient(t, b, listener) }
	testenv.Eventually(t, "the broker to be fenced", func() bool { return !admits("PLAINTEXT") })
	if !admits("INTERNAL") {
		t.Error("the inter-broker listener takes nobody, want it open")
	}
	// an open connection is still served from the broker's last metadata
	if resp := fetchMetadata(openConn); len(resp.Brokers) != 1 {
		t.Errorf("Metadata by who was there = %+v", resp.Brokers)
	}
	if text := scrapeMetrics(t, b); !strings.Contains(text, "\nbrokerlab_fenced 1\n") || !strings.Contains(text, `reason="fenced"`) {
		t.Error("metrics do not say brokerlab_fenced 1 and count the refused")
	}
	status := roundTrip[*protocol.DescribeMetadataResponse](openConn, protocol.NewPtrDescribeMetadataRequest())
	if !status.Fenced || status.Connected || !status.Shared {
		t.Errorf("DescribeMetadata = %+v, want it fenced and not connected", status)
	}
	startEngine(t, broker.EngineConfig{Listen: metadata, Dir: dir})
	testenv.Eventually(t, "the broker to be let in again", func() bool { return admits("PLAINTEXT") })
	if text := scrapeMetrics(t, b); !strings.Contains(text, "\nbrokerlab_fenced 0\n") {
		t.Error("metrics do not say brokerlab_fenced 0")
	}
}

// wiretap is a dialer that records every byte that its connections read.
type wiretap struct {
	mu   sync.Mutex
	read bytes.Buffer // guarded by mu
}

// dial opens a connection whose incoming bytes w records.
func (w *wiretap) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &tappedConn{c, w}, nil
}

// tappedConn is a connection that copies the bytes it reads to a wiretap.
type tappedConn struct {
	net.Conn
	tap *wiretap
}

func (c *tappedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.tap.mu.Lock()
	defer c.tap.mu.Unlock()
	c.tap.read.Write(p[:n])
	return n, err
}

// The engine's address must not appear in any response, for any request to any broker. This is checked with a healthy
// cluster, with a broker down, and with the engine down.
func TestNoResponseRevealsTheEngineAddress(t *testing.T) {
	testenv.Long(t, "it waits for requests to a stopped engine")
	t.Parallel()
	bootstrap, metadata, stopEngine := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	var brokers [3]*broker.Broker
	var stops [3]func()
	for i := range brokers {
		// A fenced broker would refuse the connections whose responses this test reads.
		brokers[i], stops[i] = startStoppable(t, proxyConfig(t, i+1, bootstrap, metadata, "broker.session.timeout.ms=300000"))
	}
	awaitEachOther(t, brokers[:]...)
	var capture wiretap
	ctx := testContext(t)
	c := client(t, brokers[0].Addr("PLAINTEXT"), kgo.Dialer(capture.dial), kgo.ConsumeTopics("t"), kgo.ConsumerGroup("consumer"), admin.Versions(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	adm := kadm.NewClient(c)
	if _, err := adm.CreateTopic(ctx, 6, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for range 12 {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if f := c.PollFetches(ctx); f.Err() != nil {
		t.Fatal(f.Err())
	}
	for _, describe := range []func() error{
		func() error { _, err := adm.DescribeGroups(ctx, "consumer"); return err },
		func() error { _, err := adm.BrokerMetadata(ctx); return err },
		func() error { _, err := adm.DescribeAllLogDirs(ctx, nil); return err },
	} {
		if err := describe(); err != nil {
			t.Error(err)
		}
	}
	filler := &randomFiller{Rand: rand.New(rand.NewPCG(9, 9)), extraStrings: []string{"t", "t", "t", "consumer", "consumer", "__brokerlab_metadata", "__cluster_metadata"}}
	sweep := func(rounds int) {
		for _, b := range brokers[:2] {
			capture.sendAllRequests(t, b, filler, rounds)
		}
	}
	sweep(2)
	stops[2]()
	sweep(1)
	stopEngine()
	sweep(1)
	capture.mu.Lock()
	defer capture.mu.Unlock()
	if read := capture.read.Bytes(); len(read) < 100_000 || bytes.Contains(read, []byte(engineHost)) {
		at := bytes.Index(read, []byte(engineHost))
		t.Errorf("of %d bytes that clients read, %q tells where the engine is", len(read), read[max(at-100, 0):min(max(at, 0)+100, len(read))])
	}
}

// sendAllRequests sends requestsPerVersion random requests for every key and version that a broker supports. The
// wiretap records the responses. A request that gets no response within 100 ms is abandoned, and the connection is
// replaced.
func (w *wiretap) sendAllRequests(t *testing.T, b *broker.Broker, filler *randomFiller, requestsPerVersion int) {
	t.Helper()
	connect := func() *rawConn {
		conn, err := w.dial(t.Context(), "tcp", b.Addr("PLAINTEXT").String())
		if err != nil {
			t.Fatal(err)
		}
		return newRawConn(t, conn)
	}
	current := connect()
	for _, k := range roundTrip[*kmsg.ApiVersionsResponse](current, versionsRequest(4)).ApiKeys {
		for version := k.MinVersion; version <= k.MaxVersion; version++ {
			for range requestsPerVersion {
				req := requestFor(k.ApiKey)
				req.SetVersion(version)
				filler.fill(reflect.ValueOf(req).Elem())
				switch req := req.(type) {
				case *protocol.CloseConnectionsRequest:
					req.ValidateOnly = true
				case *kmsg.ProduceRequest:
					req.Acks = 1
				case *kmsg.UnregisterBrokerRequest:
					// unregistering broker 1 or 2 would make it refuse connections until it registers again
					req.BrokerID = 3
				}
				current.renewDeadline()
				if _, err := current.conn.Write(encodeFrame(req.Key(), version, req.IsFlexible(), req.AppendTo(nil))); err != nil {
					current = connect()
					continue
				}
				if err := current.conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
					t.Fatal(err)
				}
				if _, err := current.readResponse(false); err != nil {
					current.close()
					current = connect()
				}
			}
		}
	}
}
