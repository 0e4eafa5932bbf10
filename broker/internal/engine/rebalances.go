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
	// firstBeat spares what is answered at once a heartbeat. It is short, as a session may be about to end.
	firstBeat = 10 * time.Millisecond
	// beatEvery is well within the shortest session that Kafka allows by default, of 6 s.
	beatEvery = time.Second
	// generationLasts is well beyond the longest, of 30 minutes.
	generationLasts = time.Hour
)

// rebalances keeps the members of classic groups alive while they wait for the answer to JoinGroup or SyncGroup, and send no heartbeats.
// Kafka counts that as one (ClassicGroupMember.hasSatisfiedHeartbeat). kfake does not: it would drop them for a member that is slow or
// dead, and never answer. So heartbeats are sent in their name. The zero value is ready; safe for concurrent use.
type rebalances struct {
	mu          sync.Mutex
	waiting     map[memberKey]*time.Timer // of each one's newest request
	generations map[string]generation     // a heartbeat has to name its group's, and JoinGroup does not
	swept       time.Time
}

type memberKey struct{ group, id string }

type generation struct {
	number int32
	heard  time.Time
}

// watch returns what is to get the answer to req in place of done. req is about to go over l, a link of node.
func (r *rebalances) watch(req kmsg.Request, l *memLink, node *leases, done func(kmsg.Response, error)) func(kmsg.Response, error) {
	var (
		group  string
		number int32
		over   = func() {}
	)
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		group, over = req.Group, r.keepAlive(memberKey{req.Group, req.MemberID}, req, l, node)
	case *kmsg.SyncGroupRequest:
		group, over = req.Group, r.keepAlive(memberKey{req.Group, req.MemberID}, req, l, node)
	case *kmsg.HeartbeatRequest:
		group, number = req.Group, req.Generation
	default:
		return done
	}
	return func(resp kmsg.Response, err error) {
		over()
		if joined, ok := resp.(*kmsg.JoinGroupResponse); ok && joined.ErrorCode == 0 {
			r.hear(group, joined.Generation)
		}
		if beat, ok := resp.(*kmsg.HeartbeatResponse); ok && (beat.ErrorCode == 0 || beat.ErrorCode == kerr.RebalanceInProgress.Code) {
			r.hear(group, number) // a group outlives a restart
		}
		done(resp, err)
	}
}

// hear notes the generation of a group, and now and then forgets those of groups that have fallen silent.
func (r *rebalances) hear(group string, number int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if r.generations == nil {
		r.generations = map[string]generation{}
	}
	r.generations[group] = generation{number, now}
	if now.Sub(r.swept) > generationLasts {
		r.swept = now
		maps.DeleteFunc(r.generations, func(_ string, g generation) bool { return now.Sub(g.heard) > generationLasts })
	}
}

// keepAlive sends the heartbeats of m until over is called, or m asks anew. If m is removed meanwhile, which kfake does not tell it, req
// is answered so.
func (r *rebalances) keepAlive(m memberKey, req kmsg.Request, l *memLink, node *leases) (over func()) {
	if m.id == "" { // its session begins with the answer
		return func() {}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var timer *time.Timer
	first := true // may overtake the request that makes m a member
	answered := func(resp kmsg.Response, _ error) {
		r.mu.Lock() // l is nobody else's before over has returned
		defer r.mu.Unlock()
		switch beat, ok := resp.(*kmsg.HeartbeatResponse); {
		case !ok || r.waiting[m] != timer:
		case !first && unknownMember(beat.ErrorCode) == kerr.UnknownMemberID.Code:
			l.shut(refuse(req, kerr.UnknownMemberID, "the member was removed while it waited"))
		default:
			first = false
			timer.Reset(beatEvery)
		}
	}
	timer = time.AfterFunc(firstBeat, func() {
		r.mu.Lock()
		beat := &kmsg.HeartbeatRequest{Version: 4, Group: m.group, MemberID: m.id, Generation: r.generations[m.group].number}
		r.mu.Unlock()
		sendOver(func() (link.Conn, error) { return node.open(false) }, link.Caller{}, beat, answered)
	})
	if r.waiting == nil {
		r.waiting = map[memberKey]*time.Timer{}
	}
	r.waiting[m] = timer
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		timer.Stop()
		if r.waiting[m] == timer {
			delete(r.waiting, m)
		}
	}
}
