package engine

import (
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

func (l *testLog) deleteGroup(group string) {
	l.Helper()
	resp := mustRequest[*kmsg.DeleteGroupsResponse](l.T, l.e, &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}})
	l.requireNoError(resp.Groups[0].ErrorCode)
}

func TestADeletedGroupHasOnlyItsLaterOffsetsAfterAKill(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
	wantAfterTwoKills := func(want int64) {
		t.Helper()
		for range 2 {
			l.kill()
			if got := l.committedOffset(); got != want {
				t.Fatalf("committed offset after a kill = %d, want %d", got, want)
			}
		}
	}
	l.commitOffset(7)
	l.deleteGroup("g")
	wantAfterTwoKills(-1)

	l.commitOffset(8)
	l.deleteGroup("g")
	l.commitOffset(3)
	wantAfterTwoKills(3)
}

// shareFetch joins the share group "g" on a new connection, and fetches partition 0. If accept is set, it acknowledges
// the first record.
func (l *testLog) shareFetch(member string, accept bool) kmsg.ShareFetchResponseTopicPartition {
	l.Helper()
	c := l.e.Client(netip.AddrPort{}, "")
	defer c.Close()
	do := func(req kmsg.Request) kmsg.Response {
		l.Helper()
		responses := make(chan kmsg.Response, 1)
		c.caller.BorrowsRecords = false
		c.Do(req, func(resp kmsg.Response, _ error) { responses <- resp })
		resp := <-responses
		if resp == nil {
			l.Fatalf("%T failed", req)
		}
		return resp
	}
	join := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: member, SubscribedTopicNames: []string{"t"}}
	l.requireNoError(do(join).(*kmsg.ShareGroupHeartbeatResponse).ErrorCode)
	id, _ := l.e.TopicID("t")
	fetched := do(&kmsg.ShareFetchRequest{
		Version: 1, GroupID: new("g"), MemberID: &member, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}).(*kmsg.ShareFetchResponse)
	l.requireNoError(fetched.ErrorCode)
	if len(fetched.Topics) == 0 {
		return kmsg.ShareFetchResponseTopicPartition{}
	}
	p := fetched.Topics[0].Partitions[0]
	if accept && len(p.AcquiredRecords) > 0 {
		first := p.AcquiredRecords[0].FirstOffset
		acks := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: first, AcknowledgeTypes: []int8{1}}}
		l.requireNoError(do(&kmsg.ShareAcknowledgeRequest{
			Version: 1, GroupID: new("g"), MemberID: &member, ShareSessionEpoch: 1,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{
				TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}},
			}},
		}).(*kmsg.ShareAcknowledgeResponse).ErrorCode)
	}
	return p
}

func TestAShareGroupSkipsNoRecordAfterAKill(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1, "message.timestamp.type=LogAppendTime")
	wantFirst := func(p kmsg.ShareFetchResponseTopicPartition, want int64) {
		t.Helper()
		if len(p.AcquiredRecords) == 0 || p.AcquiredRecords[0].FirstOffset != want {
			t.Fatalf("acquired %+v, want records from offset %d", p.AcquiredRecords, want)
		}
		if times := appendTimesOf(t, p.Records); times[0] < 0 {
			t.Errorf("append times = %v, want them in a ShareFetch too", times)
		}
	}
	l.append(0, batchtest.Plain(2))
	l.shareFetch("a", false) // the group starts at the end of the log
	l.append(0, batchtest.Plain(3))
	l.kill()
	const accept = true
	wantFirst(l.shareFetch("b", accept), 2)
	l.kill()
	l.restart()
	l.kill()
	wantFirst(l.shareFetch("c", false), 3)

	l.kill()
	l.deleteGroup("g")
	l.kill()
	if p := l.shareFetch("d", false); len(p.AcquiredRecords) > 0 {
		t.Errorf("a new group with the name of a deleted one acquired %+v, want nothing", p.AcquiredRecords)
	}
}

func TestOnlyARepeatedEmptyShareFetchSavesNothing(t *testing.T) {
	t.Parallel()
	empty, other := &kmsg.ShareFetchRequest{MemberID: new("a")}, &kmsg.ShareFetchRequest{MemberID: new("b")}
	acknowledging := &kmsg.ShareFetchRequest{MemberID: new("a"), Topics: make([]kmsg.ShareFetchRequestTopic, 1)}
	nothing, records := &kmsg.ShareFetchResponse{}, &kmsg.ShareFetchResponse{Topics: make([]kmsg.ShareFetchResponseTopic, 1)}
	var c Client
	for i, step := range []struct {
		req  kmsg.Request
		resp kmsg.Response
		want bool
	}{
		{empty, nothing, false},
		{empty, nothing, true},
		{empty, records, false},
		{empty, nothing, false},
		{acknowledging, nothing, false},
		{empty, nothing, false},
		{other, nothing, false},
		{&kmsg.ShareAcknowledgeRequest{}, &kmsg.ShareAcknowledgeResponse{}, false},
	} {
		if got := c.staysIdle(step.req, step.resp); got != step.want {
			t.Errorf("staysIdle() at step %d = %t, want %t", i, got, step.want)
		}
	}
}
