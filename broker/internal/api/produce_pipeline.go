package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// Producers pipeline their requests, so Kafka normally finds the next one in its socket. A proxy that waited for each
// response would leave Kafka idle for a round trip. So once a Produce has been sent to Kafka, the next Produce is
// started early. It is decoded and authorized like any other request, and sent over the same pooled connection. Every
// other step waits for the request's turn, which begins when the network layer passes its frame to [Server.Frame]. That
// includes responding, refusing the request, and sending it to the engine without pipelining.

// requestOrder tracks the order of a connection's requests, which are numbered from 1. It is guarded by session.mu.
type requestOrder struct {
	current  uint64 // the number of the request whose turn it is
	lastSent uint64 // the number of the last Produce that was sent to the engine and allows pipelining behind it

	next   *call  // the Produce that follows the current request, once its whole frame has arrived
	resume func() // the deferred step of that Produce, which runs when its turn comes; nil if there is none
}

// Ahead receives the frame that follows the request which awaits its response. If it is a Produce for Apache Kafka, it
// becomes a candidate to start early: see [session.startNextEarly]. Other frames are ignored until they reach
// [Server.Frame]. brokerlab's engine gets one request at a time: see [call.holdProduce].
func (s *Server) Ahead(conn *network.Conn, frame []byte) {
	defer s.recoverPanic(conn)
	header, body, err := wire.ParseHeader(frame, s.isFlexible)
	entry := s.apis.Load().byKey[keyProduce]
	if err != nil || header.Key != keyProduce || entry == nil || !entry.supportsVersion(header.Version) ||
		!s.opts.Engine.IsKafka() {
		return
	}
	c := s.newCall(conn)
	c.api, c.header, c.body, c.requestSize, c.step = entry, header, body, len(frame), (*call).dispatch
	sess := c.session
	sess.mu.Lock()
	c.sequence = sess.order.current + 1
	sess.order.next = c
	ready := sess.startNextEarly()
	sess.mu.Unlock()
	if ready != nil {
		s.pool.admit(ready)
	}
}

// startNextEarly marks the next Produce as started and returns it, if it may start before its turn. That requires that
// the current request allows pipelining and that any SASL session is still valid. It returns nil otherwise, and for a
// call that it has already returned. The caller must hold sess.mu.
func (sess *session) startNextEarly() *call {
	next := sess.order.next
	if next == nil || next.startedEarly || sess.order.lastSent != sess.order.current ||
		sess.sasl != nil && !sess.sasl.Valid(time.Now()) {
		return nil
	}
	next.startedEarly = true
	return next
}

// advanceTurn gives the next request its turn and returns its sequence number. If that request was started early, it
// resumes any deferred step, and the caller must not handle the frame again.
func (sess *session) advanceTurn() (sequence uint64, startedEarly bool) {
	sess.mu.Lock()
	previous := sess.order
	sess.order = requestOrder{current: previous.current + 1, lastSent: previous.lastSent}
	sess.mu.Unlock()
	if previous.resume != nil {
		previous.next.continueOnWorker(previous.resume)
	}
	return previous.current + 1, previous.next != nil && previous.next.startedEarly
}

// deferUntilTurn arranges for a worker to run resume when it is c's turn. It returns false if the turn has already
// come, and the caller then continues itself.
func (c *call) deferUntilTurn(resume func()) bool {
	sess := c.session
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if c.sequence <= sess.order.current {
		return false
	}
	sess.order.resume = resume
	return true
}

// runInTurn runs the function next immediately if it is c's turn, and otherwise when the turn comes.
func (c *call) runInTurn(next func()) {
	if !c.deferUntilTurn(next) {
		next()
	}
}

// sendProduce is [call.sendToEngine] for a Produce, with pipelining. Nothing is pipelined behind a request with acks=0,
// whose failure closes the connection, or while the connection has sequence gaps.
func (c *call) sendProduce(req *kmsg.ProduceRequest, onResponse func(kmsg.Response)) {
	wantsResponse := req.Acks != 0
	if c.startedEarly && wantsResponse {
		if !c.removeHiddenTopics(req) {
			return
		}
		if c.sendPipelined(req, onResponse) {
			c.allowNextProduce()
			return
		}
	}
	c.runInTurn(func() {
		if wantsResponse && c.failIfBehindGap(req) {
			return
		}
		mayBeFollowed := wantsResponse && c.session.gaps == nil
		c.sendToEngine(req, onResponse)
		if mayBeFollowed {
			c.allowNextProduce()
		}
	})
}

// sendPipelined sends req behind the Produce that is in flight. It returns false if it has sent nothing, for example
// because that Produce has completed.
func (c *call) sendPipelined(req *kmsg.ProduceRequest, onResponse func(kmsg.Response)) bool {
	client := c.engineClient()
	return client != nil && client.SendPipelined(req, func(resp kmsg.Response, err error) {
		defer c.recoverPanic()
		c.runInTurn(func() {
			if err != nil {
				c.handleError(req, err)
				return
			}
			onResponse(resp)
		})
	})
}

// allowNextProduce lets the next Produce be pipelined behind c, which may already have its response. Nothing is
// pipelined behind a throttled request.
func (c *call) allowNextProduce() {
	if c.throttle > 0 {
		return
	}
	sess := c.session
	sess.mu.Lock()
	sess.order.lastSent = max(sess.order.lastSent, c.sequence)
	ready := sess.startNextEarly()
	sess.mu.Unlock()
	if ready != nil {
		c.server.pool.submit(ready) // The next Produce takes c's place in the queue, so it need not wait for admission.
	}
}
