package broker_test

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// shareMember is a member of a share group, with its share session.
type shareMember struct {
	*rawConn
	ids   map[string][16]byte
	epoch int32
}

// joinShareGroup joins a share group for the topics "one" and "two" on the given member connection. It first configures
// the group, as root, to start at the earliest record.
func joinShareGroup(root *superUser, member *rawConn) *shareMember {
	root.t.Helper()
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Version = 1
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeGroupConfig, shareGroupID
	c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	c.Name, c.Value = "share.auto.offset.reset", new("earliest")
	r.Configs = append(r.Configs, c)
	alter.Resources = append(alter.Resources, r)
	if resp := roundTrip[*kmsg.IncrementalAlterConfigsResponse](root.rawConn, alter); resp.Resources[0].ErrorCode != 0 {
		root.t.Fatalf("alter the group: %+v", resp.Resources[0])
	}
	join := kmsg.NewPtrShareGroupHeartbeatRequest()
	join.Version = 1
	join.GroupID = shareGroupID
	join.MemberID = shareMemberID
	join.SubscribedTopicNames = []string{"one", "two"}
	if resp := roundTrip[*kmsg.ShareGroupHeartbeatResponse](member, join); resp.ErrorCode != 0 {
		root.t.Fatalf("join the group: %d", resp.ErrorCode)
	}
	return &shareMember{rawConn: member, ids: root.ids}
}

const (
	shareGroupID  = "shared"
	shareMemberID = "AAAAAAAAAAAAAAAAAAAAAQ"
)

// sendShareFetch sends a ShareFetch that adds topics to the session and waits for records for at most maxWait. It does
// not read the response.
func (s *shareMember) sendShareFetch(maxWait time.Duration, topics ...string) *kmsg.ShareFetchRequest {
	s.t.Helper()
	req := kmsg.NewPtrShareFetchRequest()
	req.Version = 1
	req.GroupID = new(shareGroupID)
	req.MemberID = new(shareMemberID)
	req.ShareSessionEpoch = s.epoch
	req.MaxWaitMillis = int32(maxWait.Milliseconds())
	req.MinBytes, req.MaxBytes = 1, 1<<20
	req.MaxRecords, req.BatchSize = 100, 100
	for _, name := range topics {
		topic := kmsg.NewShareFetchRequestTopic()
		topic.TopicID = s.ids[name]
		topic.Partitions = []kmsg.ShareFetchRequestTopicPartition{kmsg.NewShareFetchRequestTopicPartition()}
		req.Topics = append(req.Topics, topic)
	}
	s.send(req)
	s.epoch++
	return req
}

// readShareFetch reads a ShareFetch response and summarizes the acquired offsets and errors, as in "one 0-2; two error
// 29".
func (s *shareMember) readShareFetch(req *kmsg.ShareFetchRequest) string {
	s.t.Helper()
	resp := req.ResponseKind().(*kmsg.ShareFetchResponse)
	body, err := s.readResponse(resp.IsFlexible())
	if err != nil {
		s.t.Fatal(err)
	}
	if err := resp.ReadFrom(body); err != nil {
		s.t.Fatal(err)
	}
	if resp.ErrorCode != 0 {
		return fmt.Sprint("error ", resp.ErrorCode)
	}
	results := map[string]string{}
	for _, topic := range resp.Topics {
		for name, id := range s.ids {
			if id != topic.TopicID {
				continue
			}
			for _, p := range topic.Partitions {
				switch {
				case p.ErrorCode != 0:
					results[name] = fmt.Sprintf("%s error %d", name, p.ErrorCode)
					if len(p.Records) > 0 || len(p.AcquiredRecords) > 0 {
						results[name] += " with records"
					}
				case len(p.AcquiredRecords) > 0:
					results[name] = fmt.Sprintf("%s %d-%d", name, p.AcquiredRecords[0].FirstOffset, p.AcquiredRecords[len(p.AcquiredRecords)-1].LastOffset)
				}
			}
		}
	}
	return strings.Join(slices.Sorted(maps.Values(results)), "; ")
}

// produce writes one record to each of the topics "one" and "two".
func (u *superUser) produce() {
	u.t.Helper()
	for _, name := range []string{"one", "two"} {
		p := kmsg.NewPtrProduceRequest()
		p.Version = 9
		p.Acks = 1
		p.TimeoutMillis = 1000
		p.Topics = []kmsg.ProduceRequestTopic{{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 0, Records: batch("v")}}}}
		if resp := roundTrip[*kmsg.ProduceResponse](u.rawConn, p); resp.Topics[0].Partitions[0].ErrorCode != 0 {
			u.t.Fatalf("produce: %+v", resp.Topics[0])
		}
	}
}

// A ShareFetch names only the topics that it adds, so the broker must authorize the whole session. The expected results
// are Kafka 4.4.0's, except that Kafka lets bob's connection continue alice's session.
func TestAShareSessionIsAuthorizedEachTime(t *testing.T) {
	t.Parallel()
	addr := authorizedBroker(t)
	root := &superUser{login(t, addr, "root"), map[string][16]byte{}}
	root.createTopics("one", "two")
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow READ Topic *"))
	s := joinShareGroup(root, login(t, addr, "alice"))
	root.produce()
	expect := func(when, want string, topics ...string) {
		t.Helper()
		if got := s.readShareFetch(s.sendShareFetch(0, topics...)); got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
	}
	expect("allowed", "one 0-0; two 0-0", "one", "two")
	root.produce()
	expect("still allowed", "one 1-1; two 1-1")
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow READ Topic *; deny READ Topic two"))
	for i := range 3 {
		root.produce()
		expect("one denied", fmt.Sprintf("one %d-%d; two error 29", i+2, i+2))
	}
	root.replaceACLs(parseACLs(t, "allow READ Group *"))
	root.produce()
	expect("both denied", "one error 29; two error 29")
	expect("both denied, and named again", "one error 29; two error 29", "one", "two")
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow READ Topic *; allow READ Group * bob"))
	expect("allowed again", "one 5-5; two 2-5") // the records that were denied in between were not acquired

	root.produce()
	bob := &shareMember{login(t, addr, "bob"), root.ids, s.epoch}
	if got := bob.readShareFetch(bob.sendShareFetch(0)); got != "error 122" {
		t.Errorf("another user goes on with the session: %s", got)
	}
	expect("after another's attempt", "one 6-6; two 6-6")
}

func TestAWaitingShareFetchGetsNothingOnceItsReaderIsDenied(t *testing.T) {
	t.Parallel()
	log := &authorizerLog{}
	addr := admintest.Real(t, authorizedConfig(), broker.WithLog(slog.New(log))).Addr("SASL_PLAINTEXT")
	root := &superUser{login(t, addr, "root"), map[string][16]byte{}}
	root.createTopics("one", "two")
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow READ Topic *"))
	s := joinShareGroup(root, login(t, addr, "alice"))
	if got := s.readShareFetch(s.sendShareFetch(0, "one", "two")); got != "" {
		t.Fatalf("the session begins with %s", got)
	}
	root.produce()
	if got := s.readShareFetch(s.sendShareFetch(30 * time.Second)); got != "one 0-0; two 0-0" {
		t.Fatalf("first records: %s", got)
	}
	waiting := s.sendShareFetch(30 * time.Second)
	log.await(t, "User:alice is Allowed operation = READ from host = 127.0.0.1 on resource = Topic:LITERAL:two for request = ShareFetch", 3)
	root.replaceACLs(parseACLs(t, "allow READ Group *; allow READ Topic one"))
	root.produce()
	got := s.readShareFetch(waiting)
	for part := range strings.SplitSeq(got, "; ") {
		if part != "one 1-1" && part != "two error 29" {
			t.Errorf("the waiting fetch got %q of %q", part, got)
		}
	}
	if got := s.readShareFetch(s.sendShareFetch(0)); !strings.Contains(got, "two error 29") {
		t.Errorf("the next fetch got %s", got)
	}
}
