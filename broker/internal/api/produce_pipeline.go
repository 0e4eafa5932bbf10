package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// Producers pipeline their requests, so Kafka normally finds the next request already waiting in the socket. A proxy
// that waited for each response would leave Kafka idle for a round trip. So once a Produce has been sent to Kafka, the
// next Produce is started early: it is decoded and authorized like any other request, and sent over the same pooled
// connection. Every other step waits for the request's turn, which begins when the previous request is complete and the
// network layer passes the frame to [Server.Frame]. The steps that wait include responding, refusing the request, and
// sending it to the engine without pipelining.

// requestOrder tracks the order of a connection's requests, which are numbered from 1. It is guarded by session.mu.
type requestOrder struct {
	current  uint64 // the number of the oldest request that is not complete, which has its turn
	lastSent uint64 // the number of the last Produce that was sent to the engine and allows pipelining behind it

	next   *call  // the Produce that follows the current request, once its whole frame has arrived
	resume func() // the step that the next Produce has deferred until it is the current request, or nil
}

// Ahead receives the next frame of a connection while the current request still awaits its response. If the frame is a
// Produce for Apache Kafka, it may be started early: see [session.startNextEarly]. Other frames are ignored until they
// reach [Server.Frame]. brokerlab's engine gets one request at a time: see [call.holdProduce].
func (s *Server) Ahead(conn *network.Conn, frame []byte) {
	defer s.recoverPanic(conn)
	header, body, err := wire.ParseHeader(frame, s.isFlexible)
	entry := s.apis.Load().byKey[keyProduce]
	isValidProduce := err == nil && header.Key == keyProduce && entry != nil && entry.supportsVersion(header.Version)
	if !isValidProduce || !s.opts.Engine.IsKafka() {
		return
	}
	c := s.newCall(conn)
	c.api = entry
	c.header, c.body = header, body
	c.requestSize = len(frame)
	c.step = (*call).dispatch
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

// startNextEarly marks the next Produce as started and returns it, if that Produce may start before the current request
// is complete. The current request must allow pipelining, and any SASL session must still be valid. The result is nil
// otherwise, and if the Produce was already started. The caller must hold sess.mu.
func (sess *session) startNextEarly() *call {
	next := sess.order.next
	currentAllowsPipelining := sess.order.lastSent == sess.order.current
	if next == nil || next.startedEarly || !currentAllowsPipelining {
		return nil
	}
	if sess.sasl != nil && !sess.sasl.Valid(time.Now()) {
		return nil
	}
	next.startedEarly = true
	return next
}

// advanceTurn makes the connection's next request the current request, and returns its sequence number. If the request
// is a Produce that was started early, advanceTurn queues the step that the Produce has deferred, if any, and the
// caller must not handle the frame again.
func (sess *session) advanceTurn() (sequence uint64, startedEarly bool) {
	sess.mu.Lock()
	sequence = sess.order.current + 1
	produceCall := sess.order.next // the request that becomes current, if Server.Ahead has kept it; otherwise nil
	deferredStep := sess.order.resume
	sess.order = requestOrder{current: sequence, lastSent: sess.order.lastSent}
	sess.mu.Unlock()
	if deferredStep != nil {
		produceCall.continueOnWorker(deferredStep)
	}
	return sequence, produceCall != nil && produceCall.startedEarly
}

// deferUntilTurn arranges for a worker to run resume once c is the connection's current request. If c is current
// already, it returns false without running resume, and the caller continues by itself.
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

// runInTurn runs the function next immediately if c is the connection's current request, and otherwise once c becomes
// the current request.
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
		if c.session.lostBatch {
			c.refuseBehindLostBatch(req)
			return
		}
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

// sendPipelined sends req behind the Produce that is in flight. It returns false if nothing was sent, for example
// because the earlier Produce has completed.
func (c *call) sendPipelined(req *kmsg.ProduceRequest, onResponse func(kmsg.Response)) bool {
	client := c.engineClient()
	if client == nil {
		return false // the connection is closed
	}
	return client.SendPipelined(req, func(resp kmsg.Response, err error) {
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

// allowNextProduce lets the next Produce be pipelined behind c, even if c already has its response. Nothing is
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
