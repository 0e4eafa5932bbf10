package broker_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/engineconfig"
)

// engineConfigCase has properties, and a check that fails if one of them is missing. The broker has the topic "t".
type engineConfigCase struct {
	properties string
	check      func(t *testing.T, cl *kgo.Client)
}

func (c engineConfigCase) values() map[string]string {
	values := map[string]string{}
	for property := range strings.FieldsSeq(c.properties) {
		key, value, _ := strings.Cut(property, "=")
		values[key] = value
	}
	return values
}

func engineConfigCases() []engineConfigCase {
	return []engineConfigCase{
		{"compression.type=zstd", topicInherits("compression.type", "zstd")},
		{"log.cleanup.policy=compact,delete", topicInherits("cleanup.policy", "compact,delete")},
		{"log.message.timestamp.after.max.ms=7200000", topicInherits("message.timestamp.after.max.ms", "7200000")},
		{"log.message.timestamp.before.max.ms=7200000", topicInherits("message.timestamp.before.max.ms", "7200000")},
		{"log.message.timestamp.type=LogAppendTime", topicInherits("message.timestamp.type", "LogAppendTime")},
		{"log.retention.hours=2", topicInherits("retention.ms", "7200000")},
		{"log.retention.minutes=2", topicInherits("retention.ms", "120000")},
		{"log.retention.bytes=5000", topicInherits("retention.bytes", "5000")},
		{"log.roll.hours=2", topicInherits("segment.ms", "7200000")},
		{"log.roll.ms=5000", topicInherits("segment.ms", "5000")},
		{"log.segment.bytes=2000000", topicInherits("segment.bytes", "2000000")},
		{"min.insync.replicas=2", topicInherits("min.insync.replicas", "2")},
		{"message.max.bytes=500", refusesALargeRecord},
		{"log.retention.ms=1 log.retention.check.interval.ms=20", deletesARecord},
		{"group.consumer.heartbeat.interval.ms=6000", groupInherits("consumer.heartbeat.interval.ms", "6000")},
		{"group.consumer.session.timeout.ms=50000", groupInherits("consumer.session.timeout.ms", "50000")},
		{"group.share.delivery.count.limit=3", groupInherits("share.delivery.count.limit", "3")},
		{"group.share.heartbeat.interval.ms=6000", groupInherits("share.heartbeat.interval.ms", "6000")},
		{"group.share.partition.max.record.locks=300", groupInherits("share.partition.max.record.locks", "300")},
		{"group.share.record.lock.duration.ms=20000", groupInherits("share.record.lock.duration.ms", "20000")},
		{"group.share.session.timeout.ms=50000", groupInherits("share.session.timeout.ms", "50000")},
		{"group.max.session.timeout.ms=30000", refusesTheSessionTimeout},
		{"group.min.session.timeout.ms=60000", refusesTheSessionTimeout},
		{"group.max.size=1", refusesASecondConsumer},
		{"group.share.max.size=1", refusesASecondShareMember},
		{"group.share.max.share.sessions=1", refusesASecondShareSession},
		{"transaction.max.timeout.ms=1000", refusesTheTransactionTimeout},
		{"transactional.id.expiration.ms=50", forgetsATransactionalID},
	}
}

func offsetRetentionCase() engineConfigCase {
	return engineConfigCase{"offsets.retention.minutes=1 offsets.retention.check.interval.ms=200", forgetsAnOffset}
}

func TestTopicAndGroupConfigsReachOneBrokerAndACluster(t *testing.T) {
	t.Parallel()
	for _, c := range engineConfigCases() {
		t.Run(c.properties, func(t *testing.T) {
			t.Parallel()
			c.run(t)
		})
	}
}

func TestOffsetsExpireOnOneBrokerAndOnACluster(t *testing.T) {
	t.Parallel()
	testenv.Long(t, "the shortest retention of offsets is a minute")
	offsetRetentionCase().run(t)
}

func TestALabPassesOnEveryConfigOfTheEngineAndEachHasACase(t *testing.T) {
	t.Parallel()
	supported := engine.SupportedConfigNames()
	want := slices.Sorted(slices.Values(append(slices.Clone(supported), "log.flush.interval.messages")))
	if got := engineconfig.Names(); !slices.Equal(got, want) {
		t.Errorf("engineconfig.Names() = %q, want %q", got, want)
	}
	tested := offsetRetentionCase().values()
	for _, c := range engineConfigCases() {
		maps.Copy(tested, c.values())
	}
	if got := slices.Sorted(maps.Keys(tested)); !slices.Equal(got, supported) {
		t.Errorf("the cases set %q, want %q", got, supported)
	}
}

// run checks a standalone broker, and a cluster whose engine gets its configs as in a lab.
func (c engineConfigCase) run(t *testing.T) {
	t.Helper()
	properties := strings.Fields(c.properties)
	check := func(t *testing.T, b *broker.Broker) {
		t.Helper()
		cl := client(t, b.Addr("PLAINTEXT"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if _, err := kadm.NewClient(cl).CreateTopic(testContext(t), 1, 1, nil, "t"); err != nil {
			t.Fatalf("CreateTopic = %v", err)
		}
		c.check(t, cl)
	}
	t.Run("one broker", func(t *testing.T) {
		t.Parallel()
		check(t, start(t, loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nkernel.accounting=off\n", properties...)))
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{
			Nodes: 2, Listen: engineHost + ":0", Metadata: engineHost + ":0",
			Properties: engineconfig.Shared(c.values(), c.values()),
		})
		start(t, proxyConfig(t, 1, bootstrap, metadata, properties...))
		check(t, start(t, proxyConfig(t, 2, bootstrap, metadata, properties...)))
	})
}

// requestThrough sends a request to the broker that franz-go chooses for it, such as the group's coordinator.
func requestThrough[P kmsg.Response](t *testing.T, cl kmsg.Requestor, req kmsg.Request) P {
	t.Helper()
	resp, err := cl.Request(testContext(t), req)
	typed, ok := resp.(P)
	if err != nil || !ok {
		t.Fatalf("%s = %v, %v", kmsg.NameForKey(req.Key()), resp, err)
	}
	return typed
}

func wantKafkaError(t *testing.T, request string, code int16, want *kerr.Error) {
	t.Helper()
	if code != want.Code {
		t.Errorf("%s = %v, want %s", request, kerr.ErrorForCode(code), want.Message)
	}
}

func topicInherits(name, want string) func(*testing.T, *kgo.Client) {
	return resourceInherits(kmsg.ConfigResourceTypeTopic, name, want)
}

func groupInherits(name, want string) func(*testing.T, *kgo.Client) {
	return resourceInherits(kmsg.ConfigResourceTypeGroupConfig, name, want)
}

// resourceInherits checks the value that the engine describes for a config of the topic or group "t".
func resourceInherits(kind kmsg.ConfigResourceType, name, want string) func(*testing.T, *kgo.Client) {
	return func(t *testing.T, cl *kgo.Client) {
		t.Helper()
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kind, ResourceName: "t", ConfigNames: []string{name}},
		}
		got := requestThrough[*kmsg.DescribeConfigsResponse](t, cl, req).Resources[0]
		if len(got.Configs) != 1 || got.Configs[0].Value == nil {
			t.Fatalf("DescribeConfigs(%s) = %+v, want one value", name, got)
		}
		if value := *got.Configs[0].Value; value != want {
			t.Errorf("%s = %s, want %s", name, value, want)
		}
	}
}

func refusesALargeRecord(t *testing.T, cl *kgo.Client) {
	t.Helper()
	err := cl.ProduceSync(testContext(t), &kgo.Record{Topic: "t", Value: make([]byte, 600)}).FirstErr()
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("producing 600 bytes = %v, want MESSAGE_TOO_LARGE", err)
	}
}

func deletesARecord(t *testing.T, cl *kgo.Client) {
	t.Helper()
	ctx := testContext(t)
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatalf("producing = %v", err)
	}
	testenv.Eventually(t, "the log start offset 1", func() bool {
		offsets, _ := kadm.NewClient(cl).ListStartOffsets(ctx, "t")
		return offsets["t"][0].Offset == 1
	})
}

// joinErrorCode sends the first JoinGroup of a new member, with a session timeout of 45 s.
func joinErrorCode(t *testing.T, cl *kgo.Client) int16 {
	t.Helper()
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group = "g"
	req.SessionTimeoutMillis = 45_000
	req.RebalanceTimeoutMillis = 45_000
	req.ProtocolType = "consumer"
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	return requestThrough[*kmsg.JoinGroupResponse](t, cl, req).ErrorCode
}

func refusesTheSessionTimeout(t *testing.T, cl *kgo.Client) {
	t.Helper()
	wantKafkaError(t, "JoinGroup", joinErrorCode(t, cl), kerr.InvalidSessionTimeout)
}

func refusesASecondConsumer(t *testing.T, cl *kgo.Client) {
	t.Helper()
	wantKafkaError(t, "the first JoinGroup", joinErrorCode(t, cl), kerr.MemberIDRequired)
	wantKafkaError(t, "the second JoinGroup", joinErrorCode(t, cl), kerr.GroupMaxSizeReached)
}

func twoShareMemberIDs() []string { return []string{shareMemberID, "AAAAAAAAAAAAAAAAAAAAAg"} }

func shareJoinErrorCode(t *testing.T, cl *kgo.Client, member string) int16 {
	t.Helper()
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID = shareGroupID
	req.MemberID = member
	req.SubscribedTopicNames = []string{"t"}
	return requestThrough[*kmsg.ShareGroupHeartbeatResponse](t, cl, req).ErrorCode
}

func refusesASecondShareMember(t *testing.T, cl *kgo.Client) {
	t.Helper()
	var codes []int16
	for _, member := range twoShareMemberIDs() {
		codes = append(codes, shareJoinErrorCode(t, cl, member))
	}
	if want := []int16{0, kerr.GroupMaxSizeReached.Code}; !slices.Equal(codes, want) {
		t.Errorf("the error codes of ShareGroupHeartbeat = %v, want %v", codes, want)
	}
}

func refusesASecondShareSession(t *testing.T, cl *kgo.Client) {
	t.Helper()
	var codes []int16
	for _, member := range twoShareMemberIDs() {
		shareJoinErrorCode(t, cl, member)
		req := kmsg.NewPtrShareFetchRequest()
		req.GroupID = new(shareGroupID)
		req.MemberID = new(member)
		codes = append(codes, requestThrough[*kmsg.ShareFetchResponse](t, cl.Broker(1), req).ErrorCode)
	}
	if want := []int16{0, kerr.ShareSessionLimitReached.Code}; !slices.Equal(codes, want) {
		t.Errorf("the error codes of ShareFetch = %v, want %v", codes, want)
	}
}

// initProducerErrorCode registers the transactional ID "x", with a timeout of a minute.
func initProducerErrorCode(t *testing.T, cl *kgo.Client) int16 {
	t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = new("x")
	req.TransactionTimeoutMillis = 60_000
	return requestThrough[*kmsg.InitProducerIDResponse](t, cl, req).ErrorCode
}

func refusesTheTransactionTimeout(t *testing.T, cl *kgo.Client) {
	t.Helper()
	wantKafkaError(t, "InitProducerId", initProducerErrorCode(t, cl), kerr.InvalidTransactionTimeout)
}

func forgetsATransactionalID(t *testing.T, cl *kgo.Client) {
	t.Helper()
	if code := initProducerErrorCode(t, cl); code != 0 {
		t.Fatalf("InitProducerId = %v", kerr.ErrorForCode(code))
	}
	testenv.Eventually(t, "TRANSACTIONAL_ID_NOT_FOUND", func() bool {
		req := kmsg.NewPtrDescribeTransactionsRequest()
		req.TransactionalIDs = []string{"x"}
		states := requestThrough[*kmsg.DescribeTransactionsResponse](t, cl, req).TransactionStates
		return states[0].ErrorCode == kerr.TransactionalIDNotFound.Code
	})
}

func forgetsAnOffset(t *testing.T, cl *kgo.Client) {
	t.Helper()
	adm := kadm.NewClient(cl)
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, 0, -1)
	if err := adm.CommitAllOffsets(testContext(t), "g", offsets); err != nil {
		t.Fatalf("CommitAllOffsets = %v", err)
	}
	hasOffset := func() bool {
		fetched, err := adm.FetchOffsets(testContext(t), "g")
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			t.Fatalf("FetchOffsets = %v", err)
		}
		_, found := fetched.Lookup("t", 0)
		return found
	}
	if !hasOffset() {
		t.Fatal("the offset is missing directly after its commit")
	}
	<-time.After(time.Minute)
	testenv.Eventually(t, "the end of the offset", func() bool { return !hasOffset() })
}
