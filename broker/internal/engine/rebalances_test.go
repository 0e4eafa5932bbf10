package engine

import (
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// twoMemberGroup is a group whose two members have joined but not synced. The follower has the shorter session timeout.
type twoMemberGroup struct {
	*Engine

	t                *testing.T
	leader, follower *kmsg.JoinGroupRequest
	generation       int32
}

// startTwoMemberGroup opens an engine and lets two members join group "g". The leader joins alone first, and joins
// again to complete the rebalance that the follower starts.
func startTwoMemberGroup(t *testing.T) *twoMemberGroup {
	t.Helper()
	e := openEngine(t, Options{NodeID: 1, BrokerConfigs: map[string]string{"group.min.session.timeout.ms": "1"}})
	g := &twoMemberGroup{Engine: e, t: t, leader: joinGroupRequest("g", "range"), follower: joinGroupRequest("g", "range")}
	g.leader.SessionTimeoutMillis, g.follower.SessionTimeoutMillis = 6000, 3000
	g.leader.MemberID = mustRequest[*kmsg.JoinGroupResponse](t, e, g.leader).MemberID
	waitForFollower := g.sendAsync(g.follower)
	g.waitForMembers(2)
	g.generation = mustRequest[*kmsg.JoinGroupResponse](t, e, g.leader).Generation
	g.follower.MemberID = waitForFollower().(*kmsg.JoinGroupResponse).MemberID
	return g
}

// sendAsync sends a request from a new client, and returns a function that waits for the response.
func (g *twoMemberGroup) sendAsync(req kmsg.Request) (wait func() kmsg.Response) {
	client, got := g.Client(netip.AddrPort{}, ""), make(chan kmsg.Response, 1)
	g.t.Cleanup(client.Close)
	client.Do(req, func(resp kmsg.Response, _ error) { got <- resp })
	return func() kmsg.Response {
		testenv.Eventually(g.t, "who waits is answered", func() bool { return len(got) > 0 })
		return <-got
	}
}

// syncRequest returns the SyncGroup request of the member that joined with the given request.
func (g *twoMemberGroup) syncRequest(member *kmsg.JoinGroupRequest) *kmsg.SyncGroupRequest {
	return &kmsg.SyncGroupRequest{Group: "g", MemberID: member.MemberID, Generation: g.generation}
}

// rejoinRequest returns a JoinGroup request of the follower that starts a rebalance.
func (g *twoMemberGroup) rejoinRequest() *kmsg.JoinGroupRequest {
	again := *g.follower
	again.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("other topics")}}
	return &again
}

// describe returns the group's DescribeGroups result.
func (g *twoMemberGroup) describe() kmsg.DescribeGroupsResponseGroup {
	return mustRequest[*kmsg.DescribeGroupsResponse](g.t, g.Engine, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).Groups[0]
}

func (g *twoMemberGroup) waitForMembers(n int) {
	g.t.Helper()
	testenv.Eventually(g.t, "the group has its members", func() bool { return len(g.describe().Members) == n })
}

func TestAMemberOutlivesItsSessionWhileItWaitsToJoin(t *testing.T) {
	testenv.Long(t, "it waits for a session timeout")
	t.Parallel()
	p := startTwoMemberGroup(t)
	got := p.sendAsync(p.rejoinRequest())().(*kmsg.JoinGroupResponse)
	if got.ErrorCode != 0 || got.LeaderID != p.follower.MemberID || len(got.Members) != 1 {
		t.Errorf("JoinGroup = %+v, want it to lead a group without the dead member", got)
	}
	p.waitForMembers(0) // the follower is no longer waiting, so its session expires
}

func TestAMemberOutlivesItsSessionWhileItWaitsForADeadLeader(t *testing.T) {
	t.Parallel()
	p := startTwoMemberGroup(t)
	if got, want := p.sendAsync(p.syncRequest(p.follower))().(*kmsg.SyncGroupResponse).ErrorCode, kerr.RebalanceInProgress.Code; got != want {
		t.Errorf("SyncGroup = error %d, want %d", got, want)
	}
}

func TestAMemberRemovedWhileItWaitsGetsUnknownMemberID(t *testing.T) {
	t.Parallel()
	p := startTwoMemberGroup(t)
	client, got := p.Client(netip.AddrPort{}, ""), make(chan error, 1)
	defer client.Close()
	client.Do(p.rejoinRequest(), func(_ kmsg.Response, err error) { got <- err })
	testenv.Eventually(t, "it waits", func() bool { return p.describe().State == "PreparingRebalance" })
	mustRequest[*kmsg.LeaveGroupResponse](t, p.Engine, &kmsg.LeaveGroupRequest{Group: "g", MemberID: p.follower.MemberID})
	testenv.Eventually(t, "it is answered", func() bool { return len(got) > 0 })
	if err := <-got; !isRefused(err, kerr.UnknownMemberID.Code) {
		t.Errorf("JoinGroup = %v, want UNKNOWN_MEMBER_ID", err)
	}
}
