package broker_test

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// With this window, what a test records stays in the first sample. A rate is then measured over an hour plus the time
// that the test has taken.
const (
	longWindow        = "quota.window.num=2\nquota.window.size.seconds=3600\nmetrics.listener=127.0.0.1:0"
	longWindowSeconds = 3600
)

// startQuotaBroker starts a broker with an authorizer and a long quota window. alice may use all topics and read all
// groups. It returns the broker and root's connection.
func startQuotaBroker(t *testing.T, extraProperties ...string) (*broker.Broker, *superUser) {
	t.Helper()
	properties := append(strings.Fields(longWindow), extraProperties...)
	b := admintest.Real(t, authorizedConfig(properties...))
	root := &superUser{login(t, b.Addr("SASL_PLAINTEXT"), "root"), map[string][16]byte{}}
	root.replaceACLs(parseACLs(t, "allow ALL Topic *; allow READ Group *"))
	return b, root
}

// setByteRate sets the quota named by key for a user. If the user is "", it sets the quota of the default client ID
// instead. A rate of 0 removes the quota.
func setByteRate(r *rawConn, user, key string, rate float64) {
	r.t.Helper()
	entity := kmsg.AlterClientQuotasRequestEntryEntity{Type: "user", Name: &user}
	if user == "" {
		entity = kmsg.AlterClientQuotasRequestEntryEntity{Type: "client-id"}
	}
	resp := roundTrip[*kmsg.AlterClientQuotasResponse](r, &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{entity},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: rate, Remove: rate == 0}},
	}}})
	if code := resp.Entries[0].ErrorCode; code != 0 {
		r.t.Fatalf("set %s: error %d", key, code)
	}
}

// produceRequest returns a Produce request for partition 0, with one record whose value has size bytes.
func produceRequest(topic string, size int) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: 1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch(strings.Repeat("v", size))}},
	}}}
}

// fetchAllRequest returns a request that fetches the topic "t" from its start.
func fetchAllRequest() *kmsg.FetchRequest {
	req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version = 12
	req.MaxBytes = math.MaxInt32
	partition.PartitionMaxBytes = math.MaxInt32
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

// describeClientQuotas returns the client quota section of a DescribeLimits response.
func describeClientQuotas(r *rawConn) *protocol.DescribeLimitsResponseClientQuotas {
	r.t.Helper()
	return roundTrip[*protocol.DescribeLimitsResponse](r, protocol.NewPtrDescribeLimitsRequest()).ClientQuotas
}

// wantThrottled waits until the only throttled connection is one of alice's, muted for the given cause.
func wantThrottled(r *rawConn, cause string) {
	r.t.Helper()
	testenv.Eventually(r.t, "alice to be throttled by "+cause, func() bool {
		got := describeClientQuotas(r).Throttled
		return len(got) == 1 && got[0].User == "alice" && got[0].Cause == cause && got[0].Connections == 1 && got[0].RemainingMillis > 0
	})
}

// wantThrottleTime checks the throttle time for bytes at a rate, less the time that has passed since began.
func wantThrottleTime(t *testing.T, millis int32, size int, rate float64, began time.Time) {
	t.Helper()
	most := (float64(size)/rate - longWindowSeconds) * 1000
	if least := most - float64(time.Since(began).Milliseconds()); float64(millis) > most+1 || float64(millis) < least-2 {
		t.Errorf("throttle time = %d ms, want %.0f to %.0f", millis, least, most)
	}
}

func TestAProducerOverItsQuotaIsThrottledInEveryVersion(t *testing.T) {
	t.Parallel()
	b, root := startQuotaBroker(t)
	root.createTopics("t")
	setByteRate(root.rawConn, "alice", protocol.ProducerByteRate, 1)
	total, began := 0, time.Now()
	for version := int16(3); version <= 13; version++ {
		alice, req := login(t, b.Addr("SASL_PLAINTEXT"), "alice"), produceRequest("t", 5000)
		req.Version, req.Topics[0].TopicID = version, root.ids["t"]
		total += len(encodeRequest(req)) - 4
		resp := roundTrip[*kmsg.ProduceResponse](alice, req)
		wantThrottleTime(t, resp.ThrottleMillis, total, 1, began)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != int64(version-3) {
			t.Errorf("v%d: partition = %+v, want the batch written", version, p)
		}
		wantThrottled(root.rawConn, protocol.ProducerByteRate)
		alice.close()
		testenv.Eventually(t, "the close to be noticed", func() bool { return describeClientQuotas(root.rawConn).ThrottledCount == 0 })
	}
	if resp := roundTrip[*kmsg.ProduceResponse](root.rawConn, produceRequest("t", 50_000)); resp.ThrottleMillis != 0 {
		t.Errorf("another user's throttle time = %d, want 0", resp.ThrottleMillis)
	}
}

func TestAcksZeroIsCountedAndMutedAlsoWhenItFails(t *testing.T) {
	t.Parallel()
	b, root := startQuotaBroker(t)
	root.createTopics("t")
	setByteRate(root.rawConn, "alice", protocol.ProducerByteRate, 1)
	failing, small := produceRequest("t", 5000), produceRequest("t", 1)
	failing.Acks, failing.Topics[0].Partitions[0].Partition, small.Acks = 0, 7, 0
	alice := login(t, b.Addr("SASL_PLAINTEXT"), "alice")
	alice.send(failing)
	alice.wantClosedWithoutResponse("acks=0 to an unknown partition")
	login(t, b.Addr("SASL_PLAINTEXT"), "alice").sendBytes(bytes.Repeat(encodeRequest(small), 3))
	wantThrottled(root.rawConn, protocol.ProducerByteRate)
	if end := roundTrip[*kmsg.FetchResponse](root.rawConn, fetchAllRequest()).Topics[0].Partitions[0].HighWatermark; end != 1 {
		t.Errorf("%d of 3 pipelined requests were written, want 1", end)
	}
}

func TestQuotaChangesApplyToOpenConnectionsAndSurviveARestart(t *testing.T) {
	t.Parallel()
	properties := append(strings.Fields(longWindow), "log.dirs="+t.TempDir(), "kernel.accounting=off")
	cfg, err := broker.LoadConfig("", authorizedConfig(properties...), true)
	if err != nil {
		t.Fatal(err)
	}
	b, stop := startStoppable(t, cfg)
	root := &superUser{login(t, b.Addr("SASL_PLAINTEXT"), "root"), map[string][16]byte{}}
	root.createTopics("t")
	producer := login(t, b.Addr("SASL_PLAINTEXT"), "root")
	for _, step := range []struct {
		set       []float64
		throttled bool
	}{{nil, false}, {[]float64{1, 0}, false}, {[]float64{1, 1000}, false}, {[]float64{1}, true}} {
		for _, rate := range step.set {
			setByteRate(root.rawConn, "root", protocol.ProducerByteRate, rate)
		}
		if got := roundTrip[*kmsg.ProduceResponse](producer, produceRequest("t", 5000)).ThrottleMillis; got > 0 != step.throttled {
			t.Errorf("after setting %v: throttle time = %d, want throttled: %v", step.set, got, step.throttled)
		}
	}
	stop()
	if roundTrip[*kmsg.ProduceResponse](login(t, start(t, cfg).Addr("SASL_PLAINTEXT"), "root"), produceRequest("t", 5000)).ThrottleMillis == 0 {
		t.Error("the stored quota is not enforced after a restart")
	}
}

func TestAChangeOfOneQuotaAppliesAtOnceAndLeavesTheOthers(t *testing.T) {
	t.Parallel()
	const produce, fetch, byDefault, ample = protocol.ProducerByteRate, protocol.ConsumerByteRate, "", 1e9
	b, root := startQuotaBroker(t)
	root.createTopics("t")
	for i, step := range []struct {
		user, key string
		rate      float64
		throttled bool // alice, as a producer
	}{
		{byDefault, produce, 1, true},
		{"bob", produce, ample, true},
		{"alice", produce, ample, false},
		{"alice", fetch, 1, false},
		{"alice", produce, 1, true},
		{"alice", fetch, 0, true},
		{"bob", produce, 0, true},
		{"alice", produce, ample, false},
		{"alice", produce, 0, true},
		{byDefault, produce, ample, false},
		{byDefault, produce, 1, true},
		{byDefault, produce, 0, false},
	} {
		setByteRate(root.rawConn, step.user, step.key, step.rate)
		alice := login(t, b.Addr("SASL_PLAINTEXT"), "alice")
		req := produceRequest("t", 5000)
		const correlationID = 7
		// The request needs a client ID, because a default does not match an empty one.
		alice.sendBytes(kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")).AppendRequest(nil, req, correlationID))
		if got := decodeResponse[*kmsg.ProduceResponse](alice, req).ThrottleMillis; got > 0 != step.throttled {
			t.Errorf("after step %d, %+v: throttle time = %d", i, step, got)
		}
		alice.close()
	}
}

func TestAThrottledFetchIsEmptyAndNotCounted(t *testing.T) {
	t.Parallel()
	for mode, properties := range map[string]func(*testing.T) []string{
		"standalone": func(*testing.T) []string { return nil },
		"shared engine": func(t *testing.T) []string {
			t.Helper()
			bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
			return []string{"node.id=1", "engine.bootstrap.servers=" + bootstrap, "metadata.bootstrap.servers=" + metadata}
		},
		"proxy": func(t *testing.T) []string {
			t.Helper()
			_, properties := upstreamKafka(t)
			return properties
		},
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			b, root := startQuotaBroker(t, properties(t)...)
			here := roundTrip[*protocol.DescribeLimitsResponse](root.rawConn, protocol.NewPtrDescribeLimitsRequest()).NodeID
			roundTrip[*kmsg.CreateTopicsResponse](root.rawConn, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
				Topic: "t", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{here}}},
			}}})
			for range 5 {
				roundTrip[*kmsg.ProduceResponse](root.rawConn, produceRequest("t", 100_000)) // large enough to be streamed
			}
			const rate = 70 // 252,000 bytes in a window
			setByteRate(root.rawConn, "alice", protocol.ConsumerByteRate, rate)
			alice, began := login(t, b.Addr("SASL_PLAINTEXT"), "alice"), time.Now()
			first := roundTrip[*kmsg.FetchResponse](alice, fetchAllRequest())
			if got := len(first.Topics[0].Partitions[0].RecordBatches); first.ThrottleMillis != 0 || got/100_000 != 2 {
				t.Fatalf("first Fetch = %d bytes, throttle time %d, want the two batches that fit a window", got, first.ThrottleMillis)
			}
			size := rate * longWindowSeconds // Kafka would fill the window with a part of the third batch
			if mode == "proxy" {
				size = len(first.AppendTo(nil)) + 4 // what the upstream has sent
			}
			for range 2 {
				alice.close()
				alice = login(t, b.Addr("SASL_PLAINTEXT"), "alice")
				resp := roundTrip[*kmsg.FetchResponse](alice, fetchAllRequest())
				if len(resp.Topics) != 0 || resp.ErrorCode != 0 || resp.SessionID != 0 {
					t.Errorf("throttled Fetch has %d topics and error %d, want neither", len(resp.Topics), resp.ErrorCode)
				}
				wantThrottleTime(t, resp.ThrottleMillis, 2*size, rate, began)
			}
			wantThrottled(root.rawConn, protocol.ConsumerByteRate)
		})
	}
}

func TestAFollowerIsNotThrottled(t *testing.T) {
	t.Parallel()
	_, root := startQuotaBroker(t)
	root.createTopics("t")
	roundTrip[*kmsg.ProduceResponse](root.rawConn, produceRequest("t", 50_000))
	setByteRate(root.rawConn, "root", protocol.ConsumerByteRate, 1)
	req := fetchAllRequest()
	req.ReplicaID = 2
	if resp := roundTrip[*kmsg.FetchResponse](root.rawConn, req); resp.ThrottleMillis != 0 || len(resp.Topics) != 1 {
		t.Errorf("Fetch has %d topics and throttle time %d, want 1 and 0", len(resp.Topics), resp.ThrottleMillis)
	}
}

func TestAThrottledShareFetchKeepsOnlyItsAcknowledgements(t *testing.T) {
	t.Parallel()
	b, root := startQuotaBroker(t)
	root.createTopics("one", "two")
	s := joinShareGroup(root, login(t, b.Addr("SASL_PLAINTEXT"), "alice"))
	root.produce()
	req := s.sendShareFetch(10*time.Second, "one")
	if got := s.readShareFetch(req); got != "one 0-0" {
		t.Fatalf("first ShareFetch = %q, want one 0-0", got)
	}
	setByteRate(root.rawConn, "alice", protocol.ConsumerByteRate, 1)
	roundTrip[*kmsg.ProduceResponse](root.rawConn, produceRequest("one", 50_000))
	req.ShareSessionEpoch++
	req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
	resp := roundTrip[*kmsg.ShareFetchResponse](s.rawConn, req)
	if resp.ThrottleMillis == 0 || len(resp.Topics) != 1 {
		t.Fatalf("ShareFetch has %d topics and throttle time %d, want 1 and a throttle time", len(resp.Topics), resp.ThrottleMillis)
	}
	if p := resp.Topics[0].Partitions[0]; p.AcknowledgeErrorCode != 0 || len(p.Records) != 0 || len(p.AcquiredRecords) != 0 {
		t.Errorf("partition has error %d and %d bytes, want an acknowledgement without records", p.AcknowledgeErrorCode, len(p.Records))
	}
	wantThrottled(root.rawConn, protocol.ConsumerByteRate)
}

// upstreamKafka starts a cluster that a broker takes for Kafka, and returns the properties of a proxy in front of it.
func upstreamKafka(t *testing.T) (*kfake.Cluster, []string) {
	t.Helper()
	cluster := startFakeKafka(t)
	_, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	return cluster, []string{"node.id=0", "engine.bootstrap.servers=" + cluster.ListenAddrs()[0], "metadata.bootstrap.servers=" + metadata}
}

func TestAProxyReportsAndEnforcesTheLargerThrottleTime(t *testing.T) {
	t.Parallel()
	const upstream = 5_000_000
	cluster, properties := upstreamKafka(t)
	cluster.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return &kmsg.ProduceResponse{Version: req.GetVersion(), ThrottleMillis: upstream}, nil, true
	})
	b, root := startQuotaBroker(t, properties...)
	root.createTopics("t")
	setByteRate(root.rawConn, "alice", protocol.ProducerByteRate, 1)
	alice, began := login(t, b.Addr("SASL_PLAINTEXT"), "alice"), time.Now()
	small, large := produceRequest("t", 4000), produceRequest("t", 20_000)
	if got := roundTrip[*kmsg.ProduceResponse](alice, small).ThrottleMillis; got != upstream {
		t.Errorf("throttle time = %d, want Kafka's %d", got, upstream)
	}
	wantThrottled(root.rawConn, protocol.ThrottledByUpstream)
	alice.close()
	resp := roundTrip[*kmsg.ProduceResponse](login(t, b.Addr("SASL_PLAINTEXT"), "alice"), large)
	wantThrottleTime(t, resp.ThrottleMillis, len(encodeRequest(small))+len(encodeRequest(large))-8, 1, began)
	wantThrottled(root.rawConn, protocol.ProducerByteRate)
}

func TestAProxySendsNothingAheadOfAThrottledProduce(t *testing.T) {
	t.Parallel()
	k := startSlowKafka(t)
	root := login(t, k.proxy, "root")
	setByteRate(root, "alice", protocol.ProducerByteRate, 1)
	first := idempotentProduce(0, fullBatch)
	wantProduced(k.sendWhileResponsesAreHeld(t, 1, encodeRequest(first), encodeRequest(idempotentProduce(1, fullBatch))), first, 0, 0)
	wantThrottled(root, protocol.ProducerByteRate)
	if n := k.produces.Load(); n != 1 {
		t.Errorf("Kafka got %d requests, want 1", n)
	}
}

// sendAs sends req with a client ID.
func sendAs(r *rawConn, clientID string, req kmsg.Request) {
	r.t.Helper()
	const correlationID = 7 // the ID that readResponse expects
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	frame := formatter.AppendRequest(nil, req, correlationID)
	r.sendBytes(frame)
}

func TestQuotaUsageIsDescribedAndMeasuredWithBoundedNames(t *testing.T) {
	t.Parallel()
	b, root := startQuotaBroker(t, "brokerlab.allow.unenforced.quotas=true")
	root.createTopics("t")
	setByteRate(root.rawConn, "", protocol.ProducerByteRate, 2)
	setByteRate(root.rawConn, "CN=a b*~", "request_percentage", 5)
	alice := login(t, b.Addr("SASL_PLAINTEXT"), "alice")
	long := strings.Repeat("é", 300)
	produce := func(clientID string, size int) {
		req := produceRequest("t", size)
		sendAs(alice, clientID, req)
		decodeResponse[*kmsg.ProduceResponse](alice, req)
	}
	for i := range 120 {
		produce(fmt.Sprint("app-", i), 10)
	}
	for _, id := range []string{long + "1", long + "2", "\xff\n"} {
		produce(id, 1000)
	}
	produce("noisy", 36_000)

	got := describeClientQuotas(root.rawConn)
	if got.QuotaCount != 2 || got.Quotas[1].Enforced || got.Quotas[1].User != "CN=a b*~" {
		t.Fatalf("quotas = %+v, want request_percentage last and not enforced", got.Quotas)
	}
	if q := got.Quotas[0]; !q.Enforced || !q.DefaultClientID || q.Value != 2 || q.Groups != 124 || q.BusiestClientID != "noisy" || math.Round(q.InUse) != 10 {
		t.Errorf("quota = %+v, want 124 groups, and noisy at 10 B/s", q)
	}
	body := scrapeMetrics(t, b)
	if n := strings.Count(body, "\nkafka_server_produce_byte_rate{"); n != 100 || strings.Contains(body, long) {
		t.Errorf("%d byte-rate series, want 100 with short names", n)
	}
	const noisy = `{client_id="noisy",user=""}`
	if math.Round(metricValue(body, "kafka_server_produce_byte_rate"+noisy)) != 10 || metricValue(body, "kafka_server_produce_throttle_time"+noisy) < 1e7 ||
		metricValue(body, "kafka_server_produce_queue_size") != 1 || metricValue(body, "kafka_server_fetch_queue_size") != 0 {
		t.Errorf("metrics do not show noisy at 10 B/s and muted:\n%s", body)
	}
}
