package engine

import (
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

const (
	// firstHeartbeatDelay is the time before the first heartbeat, so that a request that completes immediately needs
	// none. It is short, because the member's session may be about to expire.
	firstHeartbeatDelay = 10 * time.Millisecond
	// heartbeatInterval is the time between heartbeats for a waiting member. It is well below 6 s, the shortest session
	// timeout that Kafka allows by default.
	heartbeatInterval = time.Second
	// generationTTL is how long the generation of a silent group is remembered. It is well above 30 minutes, the
	// longest session timeout that Kafka allows by default.
	generationTTL = time.Hour
)

// rebalanceHeartbeats sends heartbeats on behalf of classic group members that are waiting for a JoinGroup or SyncGroup
// response and send none themselves. Kafka counts such a wait as a heartbeat
// (ClassicGroupMember.hasSatisfiedHeartbeat), but kfake does not. While another member is slow or dead, kfake would
// expire the waiting ones and never respond to them. The zero value is ready to use, and it is safe for concurrent use.
type rebalanceHeartbeats struct {
	mu          sync.Mutex
	waiting     map[memberKey]*time.Timer  // the heartbeat timer of each member's newest request
	generations map[string]groupGeneration // by group; a Heartbeat needs the generation, which JoinGroup does not carry
	lastSweep   time.Time
}

type memberKey struct{ group, id string }

type groupGeneration struct {
	number   int32
	lastSeen time.Time
}

// watch is called before req is sent on conn, which belongs to pool. For a JoinGroup or SyncGroup request, it starts
// heartbeats for the member. It returns the callback to use instead of done. That callback stops the heartbeats,
// records the group's generation after a JoinGroup or Heartbeat, and calls done. For other requests, watch returns done
// itself.
func (r *rebalanceHeartbeats) watch(
	req kmsg.Request, conn *memConn, pool *connPool, done func(kmsg.Response, error),
) func(kmsg.Response, error) {
	var (
		group      string
		generation int32
		stop       = func() {}
	)
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		group = req.Group
		stop = r.keepAlive(memberKey{req.Group, req.MemberID}, req, conn, pool)
	case *kmsg.SyncGroupRequest:
		group = req.Group
		stop = r.keepAlive(memberKey{req.Group, req.MemberID}, req, conn, pool)
	case *kmsg.HeartbeatRequest:
		group, generation = req.Group, req.Generation
	default:
		return done
	}
	return func(resp kmsg.Response, err error) {
		stop()
		if joined, ok := resp.(*kmsg.JoinGroupResponse); ok && joined.ErrorCode == 0 {
			r.recordGeneration(group, joined.Generation)
		}
		heartbeat, isHeartbeat := resp.(*kmsg.HeartbeatResponse)
		if isHeartbeat && (heartbeat.ErrorCode == 0 || heartbeat.ErrorCode == kerr.RebalanceInProgress.Code) {
			// after a restart of the broker, a group may continue without a JoinGroup to learn the generation from
			r.recordGeneration(group, generation)
		}
		done(resp, err)
	}
}

// recordGeneration stores the generation of a group. At most once per generationTTL, it forgets the groups that were
// silent for that long.
func (r *rebalanceHeartbeats) recordGeneration(group string, number int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if r.generations == nil {
		r.generations = map[string]groupGeneration{}
	}
	r.generations[group] = groupGeneration{number, now}
	if now.Sub(r.lastSweep) > generationTTL {
		r.lastSweep = now
		maps.DeleteFunc(r.generations, func(_ string, g groupGeneration) bool {
			return now.Sub(g.lastSeen) > generationTTL
		})
	}
}

// keepAlive sends heartbeats for member, whose request req is waiting on conn, until stop is called or the member sends
// a newer request. If the member is removed from the group meanwhile, kfake would never respond, so keepAlive fails req
// with UNKNOWN_MEMBER_ID.
func (r *rebalanceHeartbeats) keepAlive(
	member memberKey, req kmsg.Request, conn *memConn, pool *connPool,
) (stop func()) {
	if member.id == "" { // a new member needs no heartbeats, because its session starts only with the response
		return func() {}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var timer *time.Timer
	// UNKNOWN_MEMBER_ID is ignored for the first heartbeat, which may overtake the request that adds the member
	isFirstHeartbeat := true
	onResponse := func(resp kmsg.Response, _ error) {
		r.mu.Lock() // while r.mu is held, the stop function cannot return, so conn cannot be given to another client
		defer r.mu.Unlock()
		heartbeat, ok := resp.(*kmsg.HeartbeatResponse)
		switch {
		case !ok || r.waiting[member] != timer: // the heartbeat got no response, or req is no longer waiting
		case !isFirstHeartbeat && groupNotFoundToUnknownMember(heartbeat.ErrorCode) == kerr.UnknownMemberID.Code:
			conn.closeWithError(refuse(req, kerr.UnknownMemberID, "the member was removed while it waited"))
		default:
			isFirstHeartbeat = false
			timer.Reset(heartbeatInterval)
		}
	}
	timer = time.AfterFunc(firstHeartbeatDelay, func() {
		r.mu.Lock()
		heartbeat := &kmsg.HeartbeatRequest{
			Version: 4, Group: member.group, MemberID: member.id, Generation: r.generations[member.group].number,
		}
		r.mu.Unlock()
		const toController = false
		open := func() (link.Conn, error) { return pool.open(toController) }
		sendOnNewConn(open, link.Caller{}, heartbeat, onResponse)
	})
	if r.waiting == nil {
		r.waiting = map[memberKey]*time.Timer{}
	}
	r.waiting[member] = timer
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		timer.Stop()
		if r.waiting[member] == timer {
			delete(r.waiting, member)
		}
	}
}
