package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// regexMember is a member of a consumer group that subscribes by a regular expression.
type regexMember struct {
	*rawConn
	ids   map[string][16]byte
	epoch int32
}

// heartbeat sends a heartbeat, which includes the full subscription if regex is not empty. It returns the names of the
// assigned topics, and false if the response has no assignment.
func (m *regexMember) heartbeat(regex string) ([]string, bool) {
	m.t.Helper()
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version = 1
	req.Group = "regular"
	req.MemberID = "member"
	req.MemberEpoch = m.epoch
	if regex != "" {
		req.RebalanceTimeoutMillis = 10_000
		req.SubscribedTopicRegex = &regex
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	resp := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](m.rawConn, req)
	if resp.ErrorCode != 0 {
		m.t.Fatalf("heartbeat: %d", resp.ErrorCode)
	}
	m.epoch = resp.MemberEpoch
	if resp.Assignment == nil {
		return nil, false
	}
	var names []string
	for _, topic := range resp.Assignment.Topics {
		for name, id := range m.ids {
			if id == topic.TopicID {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names, true
}

// Kafka's coordinator does not match a member's regular expression against topics that the member may not describe,
// because an assignment would reveal the IDs of these topics.
func TestRegexSubscriptionMatchesOnlyDescribableTopics(t *testing.T) {
	t.Parallel()
	addr := authorizedBroker(t)
	root := &superUser{login(t, addr, "root"), map[string][16]byte{}}
	root.createTopics("one", "two")
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow DESCRIBE Topic one"))
	m := &regexMember{login(t, addr, "alice"), root.ids, 0}
	expect := func(when string, got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: given %v, want %v", when, got, want)
		}
	}
	joined, _ := m.heartbeat("one|two|thr.*")
	expect("on joining", joined, "one")
	if again, hasAssignment := m.heartbeat(""); hasAssignment {
		t.Errorf("a heartbeat without news is answered %v", again)
	}
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow READ Topic *"))
	allowed, _ := m.heartbeat("")
	expect("once all is allowed", allowed, "one", "two")
	root.createTopics("three")
	more, _ := m.heartbeat("")
	expect("once there is another topic", more, "one", "three", "two")
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow READ Topic *; deny DESCRIBE Topic two"))
	fewer, _ := m.heartbeat("")
	expect("once one is denied", fewer, "one", "three")
	root.replaceACLs(parseACLs(t, "allow READ Group *"))
	none, hasAssignment := m.heartbeat("")
	expect("once nothing is allowed", none)
	if !hasAssignment {
		t.Error("nothing tells the member that it has no topics any more")
	}
}

// A restarted broker does not know the members' regular expressions, and the engine has only the topic names that the
// expressions matched. A member must still be assigned a matching topic that is created after the restart.
func TestRegexSubscriptionMatchesNewTopicsAfterARestart(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	var r *rawConn
	var stop func()
	startAndConnect := func() {
		var b *broker.Broker
		b, stop = startStoppable(t, proxyConfig(t, 1, bootstrap, metadata))
		r = dial(t, b.Addr("PLAINTEXT"))
	}
	makeTopic := func(name string) {
		made := roundTrip[*kmsg.CreateTopicsResponse](r, &kmsg.CreateTopicsRequest{
			Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}},
		}).Topics[0]
		if made.ErrorCode != 0 {
			t.Fatalf("CreateTopics(%s) = %+v", name, made)
		}
	}
	heartbeat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	rejoin := func() {
		heartbeat.MemberEpoch = 0
		heartbeat.SubscribedTopicRegex = new("seen.*")
		heartbeat.RebalanceTimeoutMillis = 60_000
		heartbeat.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	// returns a condition that sends a heartbeat and reports whether the assignment has n topics
	isAssigned := func(n int) func() bool {
		return func() bool {
			resp := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, heartbeat)
			if resp.ErrorCode == kerr.FencedMemberEpoch.Code {
				rejoin()
				return false
			}
			if resp.ErrorCode != 0 {
				t.Fatalf("ConsumerGroupHeartbeat = %+v", resp)
			}
			heartbeat.MemberEpoch = resp.MemberEpoch
			heartbeat.SubscribedTopicRegex = nil
			heartbeat.RebalanceTimeoutMillis = -1
			heartbeat.Topics = nil
			if resp.Assignment == nil {
				return false
			}
			for _, topic := range resp.Assignment.Topics {
				heartbeat.Topics = append(heartbeat.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.TopicID, Partitions: topic.Partitions})
			}
			return len(resp.Assignment.Topics) == n
		}
	}
	startAndConnect()
	makeTopic("seen-1")
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version = 4
	for i := range 50 {
		find.CoordinatorKeys = append(find.CoordinatorKeys, fmt.Sprint("group-", i))
	}
	for _, coordinator := range roundTrip[*kmsg.FindCoordinatorResponse](r, find).Coordinators {
		// pick a group whose coordinator is broker 1; the other keys belong to nodes without a proxy broker
		if coordinator.ErrorCode == 0 {
			heartbeat.Group = coordinator.Key
		}
	}
	heartbeat.Version, heartbeat.MemberID = 1, "AAAAAAAAAAAAAAAAAAAAAQ"
	rejoin()
	testenv.Eventually(t, "the member to have its topic", isAssigned(1))
	stop()
	startAndConnect()
	makeTopic("seen-2")
	testenv.Eventually(t, "the member to have the topic that was made after the restart", isAssigned(2))
}

// A page's cursor names the first topic of the next page, so it must be a topic that the client may describe.
func TestTopicPagesRevealNoDeniedTopic(t *testing.T) {
	t.Parallel()
	addr := authorizedBroker(t)
	root := &superUser{login(t, addr, "root"), map[string][16]byte{}}
	root.createTopics("a-secret", "b-open", "c-secret", "d-open", "e-secret", "f-open", "g-secret")
	root.replaceACLs(parseACLs(t, "allow DESCRIBE Topic b-open; allow DESCRIBE Topic d-open; allow DESCRIBE Topic f-open"))
	alice := login(t, addr, "alice")
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = 1
	var got []string
	for range 10 {
		resp := roundTrip[*kmsg.DescribeTopicPartitionsResponse](alice, req)
		for i := range resp.Topics {
			got = append(got, *resp.Topics[i].Topic)
		}
		if resp.NextCursor == nil {
			break
		}
		if strings.HasSuffix(resp.NextCursor.Topic, "secret") {
			t.Errorf("the cursor tells of %s", resp.NextCursor.Topic)
		}
		cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
		cursor.Topic, cursor.Partition = resp.NextCursor.Topic, resp.NextCursor.Partition
		req.Cursor = &cursor
	}
	if want := []string{"b-open", "d-open", "f-open"}; !slices.Equal(got, want) {
		t.Errorf("the pages have %v, want %v", got, want)
	}
}
