package broker_test

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errorCodes returns the distinct non-zero error codes of a response, as in "ErrorCode=29 ErrorCode=30". ids maps topic
// names to topic IDs.
func errorCodes(resp kmsg.Response, ids map[string][16]byte) string {
	found := regexp.MustCompile(`ErrorCode=(-?\d+)`).FindAllString(formatResponse(reflect.ValueOf(resp).Elem(), ids), -1)
	slices.Sort(found)
	return strings.Join(slices.Compact(found), " ")
}

// activeClient is a connection that has joined two groups and initialized a transactional producer.
type activeClient struct {
	*rawConn
	ids             map[string][16]byte
	classicMemberID string // member ID in the classic group
	generation      int32
	memberEpoch     int32 // member epoch in the group that uses the consumer protocol
	producerID      int64
	producerEpoch   int16
}

// joinGroupsAndInitProducer joins a classic group and a group with the consumer protocol, and initializes a
// transactional producer.
func joinGroupsAndInitProducer(t *testing.T, r *rawConn, ids map[string][16]byte) *activeClient {
	t.Helper()
	c := &activeClient{rawConn: r, ids: ids}
	join := requestFromJSON(t, ids, "JoinGroup", 7, `{"Group":"classic","SessionTimeoutMillis":30000,"RebalanceTimeoutMillis":30000,"ProtocolType":"consumer","Protocols":[{"Name":"range","Metadata":"x"}]}`).(*kmsg.JoinGroupRequest)
	joined := roundTrip[*kmsg.JoinGroupResponse](r, join)
	if joined.ErrorCode == 79 { // MEMBER_ID_REQUIRED: the first response assigns the member ID
		join.MemberID = joined.MemberID
		joined = roundTrip[*kmsg.JoinGroupResponse](r, join)
	}
	if joined.ErrorCode != 0 {
		t.Fatalf("JoinGroup: %d", joined.ErrorCode)
	}
	c.classicMemberID, c.generation = joined.MemberID, joined.Generation
	sync := requestFromJSON(t, ids, "SyncGroup", 5, fmt.Sprintf(`{"Group":"classic","Generation":%d,"MemberID":%q,"ProtocolType":"consumer","Protocol":"range"}`, c.generation, c.classicMemberID))
	if resp := roundTrip[*kmsg.SyncGroupResponse](r, sync); resp.ErrorCode != 0 {
		t.Fatalf("SyncGroup: %d", resp.ErrorCode)
	}
	heartbeat := requestFromJSON(t, ids, "ConsumerGroupHeartbeat", 1, `{"Group":"modern","MemberID":"m","RebalanceTimeoutMillis":30000,"SubscribedTopicNames":["one"],"Topics":[]}`)
	modern := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, heartbeat)
	if modern.ErrorCode != 0 {
		t.Fatalf("ConsumerGroupHeartbeat: %d", modern.ErrorCode)
	}
	c.memberEpoch = modern.MemberEpoch
	init := requestFromJSON(t, ids, "InitProducerID", 4, `{"TransactionalID":"tx","TransactionTimeoutMillis":60000,"ProducerID":-1,"ProducerEpoch":-1}`)
	initResp := roundTrip[*kmsg.InitProducerIDResponse](r, init)
	if initResp.ErrorCode != 0 {
		t.Fatalf("InitProducerId: %d", initResp.ErrorCode)
	}
	c.producerID, c.producerEpoch = initResp.ProducerID, initResp.ProducerEpoch
	return c
}

// sendFollowUpRequests sends heartbeats and offset requests for the client's groups, the requests of one transaction, a
// Produce and a Fetch. It returns the error codes, keyed by API name, of the requests that failed.
func (c *activeClient) sendFollowUpRequests() map[string]string {
	c.t.Helper()
	producer := fmt.Sprintf(`"TransactionalID":"tx","ProducerEpoch":%d`, c.producerEpoch)
	member := fmt.Sprintf(`"Generation":%d,"MemberID":%q`, c.generation, c.classicMemberID)
	codes := map[string]string{}
	for _, r := range []struct {
		api     string
		version int16
		body    string
	}{
		{"Heartbeat", 4, `{"Group":"classic",` + member + `}`},
		{"OffsetCommit", 8, `{"Group":"classic",` + member + `,"Topics":[{"Topic":"one","Partitions":[{"Offset":1}]}]}`},
		{"OffsetFetch", 7, `{"Group":"classic","Topics":[{"Topic":"one","Partitions":[0]}]}`},
		{"ConsumerGroupHeartbeat", 1, fmt.Sprintf(`{"Group":"modern","MemberID":"m","MemberEpoch":%d}`, c.memberEpoch)},
		{"AddPartitionsToTxn", 3, `{` + producer + `,"Topics":[{"Topic":"one","Partitions":[0]}]}`},
		{"AddOffsetsToTxn", 3, `{` + producer + `,"Group":"classic"}`},
		{"TxnOffsetCommit", 3, `{` + producer + `,"Group":"classic",` + member + `,"Topics":[{"Topic":"one","Partitions":[{"Offset":1}]}]}`},
		{"Produce", 9, `{"Acks":-1,"TimeoutMillis":5000,"Topics":[{"Topic":"one","Partitions":[{"Records":"plain"}]}]}`},
		{"Fetch", 12, `{"ReplicaID":-1,"MaxBytes":1000,"SessionEpoch":-1,"Topics":[{"Topic":"one","Partitions":[{"CurrentLeaderEpoch":-1,"PartitionMaxBytes":1000}]}]}`},
		{"EndTxn", 3, `{` + producer + `}`},
	} {
		req := requestFromJSON(c.t, c.ids, r.api, r.version, r.body)
		if id := reflect.ValueOf(req).Elem().FieldByName("ProducerID"); id.IsValid() {
			id.SetInt(c.producerID) // set directly, because a JSON number is a float64 and would lose digits of the ID
		}
		c.send(req)
		resp := req.ResponseKind()
		b, err := c.readResponse(resp.IsFlexible())
		if err != nil {
			c.t.Fatalf("%s: %v", r.api, err)
		}
		if err := resp.ReadFrom(b); err != nil {
			c.t.Fatalf("%s: %v", r.api, err)
		}
		if found := errorCodes(resp, c.ids); found != "" {
			codes[r.api] = found
		}
	}
	return codes
}

// Each request is authorized separately, so an ACL change also affects a client that has joined a group or initialized
// a transactional producer.
func TestACLChangeAppliesToJoinedGroupsAndOpenTransactions(t *testing.T) {
	t.Parallel()
	addr := authorizedBroker(t)
	root := &superUser{login(t, addr, "root"), map[string][16]byte{}}
	root.createTopics("one")
	const allowAll = "allow ALL Topic *; allow ALL Group *; allow ALL Txn *"
	root.replaceACLs(parseACLs(t, allowAll))
	alice := joinGroupsAndInitProducer(t, login(t, addr, "alice"), root.ids)
	for _, c := range []struct {
		when, rules string
		want        map[string]string
	}{
		{"at first", allowAll, map[string]string{}},
		{"groups denied", allowAll + "; deny READ Group *", map[string]string{
			"Heartbeat": "ErrorCode=30", "OffsetCommit": "ErrorCode=30", "ConsumerGroupHeartbeat": "ErrorCode=30", "AddOffsetsToTxn": "ErrorCode=30", "TxnOffsetCommit": "ErrorCode=30",
		}},
		{"allowed again", allowAll, map[string]string{}},
		{"the transaction denied", allowAll + "; deny WRITE Txn tx", map[string]string{
			"AddPartitionsToTxn": "ErrorCode=53", "AddOffsetsToTxn": "ErrorCode=53", "TxnOffsetCommit": "ErrorCode=53", "EndTxn": "ErrorCode=53",
		}},
		{"the topic denied", allowAll + "; deny ALL Topic one", map[string]string{
			"OffsetCommit": "ErrorCode=29", "OffsetFetch": "ErrorCode=29", "AddPartitionsToTxn": "ErrorCode=29", "TxnOffsetCommit": "ErrorCode=29",
			"Produce": "ErrorCode=29", "Fetch": "ErrorCode=29",
		}},
		{"no rule left", "", map[string]string{
			"Heartbeat": "ErrorCode=30", "OffsetCommit": "ErrorCode=30", "OffsetFetch": "ErrorCode=30", "ConsumerGroupHeartbeat": "ErrorCode=30",
			"AddPartitionsToTxn": "ErrorCode=53", "AddOffsetsToTxn": "ErrorCode=53", "TxnOffsetCommit": "ErrorCode=53", "EndTxn": "ErrorCode=53",
			"Produce": "ErrorCode=29", "Fetch": "ErrorCode=29",
		}},
		{"all allowed again", allowAll, map[string]string{}},
	} {
		root.replaceACLs(parseACLs(t, c.rules))
		if got := alice.sendFollowUpRequests(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %v, want %v", c.when, got, c.want)
		}
	}
}
