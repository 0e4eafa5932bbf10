package engine

import (
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/testenv"
)

// pair is a group of two that have joined and not synced. The follower's session is the shorter.
type pair struct {
	*Engine

	t                *testing.T
	leader, follower *kmsg.JoinGroupRequest
	generation       int32
}

func startPair(t *testing.T) *pair {
	t.Helper()
	e := openEngine(t, Options{NodeID: 1, BrokerConfigs: map[string]string{"group.min.session.timeout.ms": "1"}})
	p := &pair{Engine: e, t: t, leader: joinGroup("g", "range"), follower: joinGroup("g", "range")}
	p.leader.SessionTimeoutMillis, p.follower.SessionTimeoutMillis = 6000, 3000
	p.leader.MemberID = ask[*kmsg.JoinGroupResponse](t, e, p.leader).MemberID
	answer := p.begin(p.follower)
	p.hasMembers(2)
	p.generation = ask[*kmsg.JoinGroupResponse](t, e, p.leader).Generation
	p.follower.MemberID = answer().(*kmsg.JoinGroupResponse).MemberID
	return p
}

// begin has a new client send a request; answer waits for what it gets.
func (p *pair) begin(req kmsg.Request) (answer func() kmsg.Response) {
	client, got := p.Client(netip.AddrPort{}, ""), make(chan kmsg.Response, 1)
	p.t.Cleanup(client.Close)
	client.Do(req, func(resp kmsg.Response, _ error) { got <- resp })
	return func() kmsg.Response {
		testenv.Eventually(p.t, "who waits is answered", func() bool { return len(got) > 0 })
		return <-got
	}
}

func (p *pair) sync(member *kmsg.JoinGroupRequest) *kmsg.SyncGroupRequest {
	return &kmsg.SyncGroupRequest{Group: "g", MemberID: member.MemberID, Generation: p.generation}
}

// rejoin is a request of the follower that begins a rebalance.
func (p *pair) rejoin() *kmsg.JoinGroupRequest {
	again := *p.follower
	again.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("other topics")}}
	return &again
}

func (p *pair) described() kmsg.DescribeGroupsResponseGroup {
	return ask[*kmsg.DescribeGroupsResponse](p.t, p.Engine, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).Groups[0]
}

func (p *pair) hasMembers(n int) {
	p.t.Helper()
	testenv.Eventually(p.t, "the group has its members", func() bool { return len(p.described().Members) == n })
}

func TestAMemberOutlivesItsSessionWhileItWaitsToJoin(t *testing.T) {
	testenv.Long(t, "it waits for a session timeout")
	t.Parallel()
	p := startPair(t)
	got := p.begin(p.rejoin())().(*kmsg.JoinGroupResponse)
	if got.ErrorCode != 0 || got.LeaderID != p.follower.MemberID || len(got.Members) != 1 {
		t.Errorf("JoinGroup = %+v, want it to lead a group without the dead member", got)
	}
	p.hasMembers(0) // now it waits for nothing
}

func TestAMemberOutlivesItsSessionWhileItWaitsForADeadLeader(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	if got, want := p.begin(p.sync(p.follower))().(*kmsg.SyncGroupResponse).ErrorCode, kerr.RebalanceInProgress.Code; got != want {
		t.Errorf("SyncGroup = error %d, want %d", got, want)
	}
}

func TestAMemberThatIsRemovedWhileItWaitsIsToldSo(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	client, got := p.Client(netip.AddrPort{}, ""), make(chan error, 1)
	defer client.Close()
	client.Do(p.rejoin(), func(_ kmsg.Response, err error) { got <- err })
	testenv.Eventually(t, "it waits", func() bool { return p.described().State == "PreparingRebalance" })
	ask[*kmsg.LeaveGroupResponse](t, p.Engine, &kmsg.LeaveGroupRequest{Group: "g", MemberID: p.follower.MemberID})
	testenv.Eventually(t, "it is answered", func() bool { return len(got) > 0 })
	if err := <-got; !isRefused(err, kerr.UnknownMemberID.Code) {
		t.Errorf("JoinGroup = %v, want UNKNOWN_MEMBER_ID", err)
	}
}
