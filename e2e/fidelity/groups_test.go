package fidelity

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// awaitGroups waits until the group coordinator has loaded.
func (p *brokerProcess) awaitGroups(t *testing.T) {
	t.Helper()
	kit.Eventually(t, "the group coordinator is ready", func() bool {
		coordinator := p.requestAsRoot(t, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "none"}).(*kmsg.FindCoordinatorResponse)
		heartbeat := p.requestAsRoot(t, &kmsg.HeartbeatRequest{Version: 4, Group: "none", MemberID: "none"}).(*kmsg.HeartbeatResponse)
		return coordinator.ErrorCode == 0 && heartbeat.ErrorCode == kerr.UnknownMemberID.Code
	})
}

// joinGroupRequest returns the first JoinGroup request of a static member with two assignors.
func joinGroupRequest(group, userData string) *kmsg.JoinGroupRequest {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}, UserData: []byte(userData)}
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version = 9
	req.Group = group
	req.InstanceID = new("a")
	req.ProtocolType = "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 600_000, 60_000
	for _, name := range []string{"range", "sticky"} {
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: subscription.AppendTo(nil)})
	}
	return req
}

// joinAndSync sends the JoinGroup request req for the only member of a group, followed by SyncGroup with an assignment
// for that member, unless the broker says to skip it. It returns the comparable parts of both responses.
func (p *brokerProcess) joinAndSync(t *testing.T, req *kmsg.JoinGroupRequest) map[string]any {
	t.Helper()
	joined := p.requestAsRoot(t, req).(*kmsg.JoinGroupResponse)
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Version = 4
	sync.Group = req.Group
	sync.Generation = joined.Generation
	sync.MemberID = joined.MemberID
	sync.InstanceID = req.InstanceID
	if !joined.SkipAssignment {
		sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: req.Protocols[0].Metadata}}
	}
	return map[string]any{
		"error": joined.ErrorCode, "generation": joined.Generation, "protocol": joined.Protocol, "skip": joined.SkipAssignment, "synced": p.view(p.requestAsRoot(t, sync)),
	}
}

// listedGroup returns a group's row in the ListGroups response, or nil if the group is not listed.
func (p *brokerProcess) listedGroup(t *testing.T, version int16, group string) any {
	t.Helper()
	for _, listed := range p.requestAsRoot(t, &kmsg.ListGroupsRequest{Version: version}).(*kmsg.ListGroupsResponse).Groups {
		if listed.Group == group {
			return p.view(listed)
		}
	}
	return nil
}

func TestGroupsBehaveLikeKafka(t *testing.T) {
	const topic = "groups.t"
	b := sharedPair(t)
	b.prepare(t, func(p *brokerProcess) {
		p.createTopics(t, 1, topic)
		p.awaitGroups(t)
	})
	b.compare(t, "groups/static member restarts", func(t *testing.T, p *brokerProcess) any {
		var observed []any
		for _, userData := range []string{"first", "second", "third"} {
			observed = append(observed, p.joinAndSync(t, joinGroupRequest("groups.static", userData)))
		}
		moved := joinGroupRequest("groups.static", "")
		moved.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{Topics: []string{topic}}).AppendTo(nil)
		observed = append(observed, p.joinAndSync(t, moved))
		other := joinGroupRequest("groups.static", "fourth")
		other.Protocols = other.Protocols[1:]
		return append(observed, p.joinAndSync(t, other))
	})
	b.compare(t, "groups/order of checks", func(t *testing.T, p *brokerProcess) any {
		var codes []int16
		for _, session := range []int32{300, 6000, 1_800_000, 1_800_001} {
			req := &kmsg.JoinGroupRequest{Version: 2, Group: "groups.checks", ProtocolType: "consumer", SessionTimeoutMillis: session}
			codes = append(codes, p.requestAsRoot(t, req).(*kmsg.JoinGroupResponse).ErrorCode)
		}
		return codes
	})
	b.compare(t, "groups/consumer protocol", func(t *testing.T, p *brokerProcess) any {
		const group = "groups.consumer"
		var observed []any
		for _, epoch := range []int32{0, -1} {
			beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
			beat.Version, beat.Group, beat.MemberID, beat.MemberEpoch, beat.RebalanceTimeoutMillis = 1, group, "member", epoch, 60_000
			beat.SubscribedTopicNames, beat.Topics = []string{topic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			p.requestAsRoot(t, beat)
			var f kmsg.ConsumerGroupDescribeResponseGroup
			kit.Eventually(t, "the target assignment is computed", func() bool {
				f = p.requestAsRoot(t, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}}).(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
				return epoch < 0 || f.AssignmentEpoch == f.Epoch
			})
			observed = append(observed, map[string]any{
				"listed v0": p.listedGroup(t, 0, group), "assignor": f.AssignorName, "Epoch": f.Epoch, "behind": f.Epoch - f.AssignmentEpoch,
			})
		}
		return append(observed, p.listedGroup(t, 5, group))
	})
	b.compare(t, "groups/share", func(t *testing.T, p *brokerProcess) any {
		for _, epoch := range []int32{0, -1} {
			p.requestAsRoot(t, &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "groups.share", MemberID: "member", MemberEpoch: epoch, SubscribedTopicNames: []string{"nosuch"}})
		}
		return map[string]any{"listed": p.listedGroup(t, 5, "groups.share")}
	})
}

func TestTheFirstRebalanceIsComparedWithKafka(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka with a rebalance delay")
	b := newPair(t, "group.initial.rebalance.delay.ms=10000")
	b.compare(t, "groups/first rebalance", func(t *testing.T, p *brokerProcess) any {
		p.awaitGroups(t)
		begin := time.Now()
		p.joinAndSync(t, joinGroupRequest("g", ""))
		return map[string]bool{"waits": time.Since(begin) >= 10*time.Second}
	})
}
