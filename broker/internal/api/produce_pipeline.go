package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// Producers send a request before the last one is answered, so that Kafka finds it in its socket. A front door that waited for each
// answer would leave Kafka idle for a round trip. So a Produce behind one that Kafka has is begun ahead of its turn. It is decoded and
// authorized by the same code as any other, and sent over the same link. All else waits for its turn, which comes when the network hands
// its frame over: its answer, its refusal, and any other way to the data plane.

// turns orders the requests of a connection, which are numbered from 1. Guarded by session.mu.
type turns struct {
	now  uint64 // the request whose turn it is
	sent uint64 // the last Produce that another may follow

	next   *call  // the Produce after now, once all of it has arrived
	resume func() // how next goes on in its turn; nil while it does not wait for that
}

// Ahead looks at the request behind the one that awaits its answer. An engine of ours gets one at a time: see [call.hold].
func (s *Server) Ahead(c *network.Conn, frame []byte) {
	defer s.survive(c)
	header, body, err := wire.ParseHeader(frame, s.flexible)
	row := s.offer.Load().rows[keyProduce]
	if err != nil || header.Key != keyProduce || row == nil || !row.serves(header.Version) || !s.o.Engine.Kafka() {
		return
	}
	q := s.newCall(c)
	q.row, q.header, q.body, q.length, q.do = row, header, body, len(frame), (*call).serve
	ss := q.session
	ss.mu.Lock()
	q.number, ss.turns.next = ss.turns.now+1, q
	ready := ss.beginNext()
	ss.mu.Unlock()
	if ready != nil {
		s.pool.admit(ready)
	}
}

// beginNext returns the next request, once, when it may be begun ahead of its turn. ss.mu is held.
func (ss *session) beginNext() *call {
	next := ss.turns.next
	if next == nil || next.ahead || ss.turns.sent != ss.turns.now || ss.sasl != nil && !ss.sasl.Valid(time.Now()) {
		return nil
	}
	next.ahead = true
	return next
}

// nextTurn gives the next request its turn and returns its number. One that was begun goes on by itself.
func (ss *session) nextTurn() (number uint64, begun bool) {
	ss.mu.Lock()
	was := ss.turns
	ss.turns = turns{now: was.now + 1, sent: was.sent}
	ss.mu.Unlock()
	if was.resume != nil {
		was.next.then(was.resume)
	}
	return was.now + 1, was.next != nil && was.next.ahead
}

// putOff has a worker run resume in the turn of q. False: that has come, and the caller goes on.
func (q *call) putOff(resume func()) bool {
	ss := q.session
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if q.number <= ss.turns.now {
		return false
	}
	ss.turns.resume = resume
	return true
}

// inTurn runs next now, or in the turn of q.
func (q *call) inTurn(next func()) {
	if !q.putOff(next) {
		next()
	}
}

// sendProduce is [call.ask] for a Produce, which may follow the one before it and be followed. Nothing follows one with acks=0, whose
// failure ends the connection, nor one near a gap.
func (q *call) sendProduce(req *kmsg.ProduceRequest, then func(kmsg.Response)) {
	answered := req.Acks != 0
	if q.ahead && answered {
		if !q.hide(req) {
			return
		}
		if q.follow(req, then) {
			q.lead()
			return
		}
	}
	q.inTurn(func() {
		if answered && q.behindGap(req) {
			return
		}
		leads := answered && q.session.gaps == nil
		q.ask(req, then)
		if leads {
			q.lead()
		}
	})
}

// follow sends req behind the Produce that is in flight. False: there is none any more, and nothing was sent.
func (q *call) follow(req *kmsg.ProduceRequest, then func(kmsg.Response)) bool {
	client := q.engineClient()
	return client != nil && client.Follow(req, func(resp kmsg.Response, err error) {
		defer q.survive()
		q.inTurn(func() {
			if err != nil {
				q.fail(req, err)
				return
			}
			then(resp)
		})
	})
}

// lead lets the next Produce follow q, which may have been answered meanwhile. Nothing follows a throttled request.
func (q *call) lead() {
	if q.throttle > 0 {
		return
	}
	ss := q.session
	ss.mu.Lock()
	ss.turns.sent = max(ss.turns.sent, q.number)
	ready := ss.beginNext()
	ss.mu.Unlock()
	if ready != nil {
		q.server.pool.submit(ready) // in the place that q had
	}
}
