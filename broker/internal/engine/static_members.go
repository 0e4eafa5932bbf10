package engine

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxStaticBytes bounds the memory of [staticMembers].
const maxStaticBytes = 16 << 20

// staticMembers remembers the protocols with which each static member of a classic group last joined.
//
// In Kafka, a static member that restarts does not rebalance a stable group unless the group's protocol changes. kfake
// also compares the protocols' metadata, which differs after every restart of a real consumer. The engine therefore
// sends kfake the metadata from the member's previous join. A member that is not remembered causes a rebalance. The
// zero value remembers no member. It is safe for concurrent use.
type staticMembers struct {
	mu    sync.Mutex
	joins map[memberKey][]kmsg.JoinGroupRequestProtocol // by group and instance ID
	bytes int
}

// planJoin plans the JoinGroup request of a static member. If the member has restarted (it has no member ID) with the
// same protocol names, the plan first describes the group. If the group is stable and still has the member, the member
// joins with its previous protocol metadata. In all other cases req is sent unchanged, and its protocols are remembered
// if it succeeds.
func (s *staticMembers) planJoin(req *kmsg.JoinGroupRequest) requestPlan {
	key := memberKey{req.Group, *req.InstanceID}
	join := requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		if r, _ := resp.(*kmsg.JoinGroupResponse); r.ErrorCode == 0 {
			s.remember(key, req.Protocols)
		}
		return resp, nil
	}}
	s.mu.Lock()
	previousProtocols := s.joins[key]
	s.mu.Unlock()
	sameName := func(a, b kmsg.JoinGroupRequestProtocol) bool { return a.Name == b.Name }
	if req.MemberID != "" || !slices.EqualFunc(previousProtocols, req.Protocols, sameName) {
		return join
	}
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Version, describe.Groups = 4, []string{req.Group}
	return requestPlan{req: describe, next: func(resp kmsg.Response) (requestPlan, error) {
		described, _ := resp.(*kmsg.DescribeGroupsResponse)
		isMember := func(m kmsg.DescribeGroupsResponseGroupMember) bool {
			return m.InstanceID != nil && *m.InstanceID == key.id
		}
		if len(described.Groups) != 1 || described.Groups[0].State != "Stable" ||
			!slices.ContainsFunc(described.Groups[0].Members, isMember) {
			return join, nil // the group will rebalance, so its leader needs the current metadata
		}
		out := *req
		out.Protocols = previousProtocols
		return requestPlan{req: &out}, nil
	}}
}

// remember stores a copy of a member's protocols. Above maxStaticBytes, it evicts arbitrary members.
func (s *staticMembers) remember(key memberKey, protocols []kmsg.JoinGroupRequestProtocol) {
	protocols = slices.Clone(protocols)
	for i := range protocols {
		protocols[i].Metadata = slices.Clone(protocols[i].Metadata)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.joins == nil {
		s.joins = map[memberKey][]kmsg.JoinGroupRequestProtocol{}
	}
	s.bytes += joinSize(key, protocols) - joinSize(key, s.joins[key])
	s.joins[key] = protocols
	for evicted, stored := range s.joins {
		if s.bytes <= maxStaticBytes {
			break
		}
		s.bytes -= joinSize(evicted, stored)
		delete(s.joins, evicted)
	}
}

// joinSize estimates the bytes that one member takes in [staticMembers]. It returns 0 if there are no protocols.
func joinSize(key memberKey, protocols []kmsg.JoinGroupRequestProtocol) (bytes int) {
	const overhead = 128 // estimated bytes of bookkeeping per protocol
	for _, p := range protocols {
		bytes += overhead + len(key.group) + len(key.id) + len(p.Name) + len(p.Metadata)
	}
	return bytes
}
