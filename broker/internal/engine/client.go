package engine

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// Client sends the requests of one client connection to the engine. It holds a pooled connection only while it needs
// one. Its methods are safe for concurrent use, but it allows only one request in flight, except through
// [Client.SendPipelined].
type Client struct {
	engine *Engine
	node   int32 // on a [Host], the node that the client is connected to
	pool   *connPool
	caller link.Caller
	lease  lease // guarded by pool.mu
	// the open share sessions, by group and member ID; needs no lock, because only the request in flight uses it
	shareSessions map[string]struct{}
	// the share session whose last fetch was empty, or ""; needs no lock either
	idleShareSession string
}

// SetClientID sets the client ID for later requests. It must not be called while any request other than a Produce is in
// flight.
func (c *Client) SetClientID(id string) { c.caller.ClientID = id }

// Do sends req without waiting for the response. done is called exactly once, on another goroutine, and must not block
// or panic. It may call Do again. Do does not modify req, and the caller must not modify it until done is called,
// because the backend may still use its memory. The records of a Fetch response are valid only until done returns.
//
// If the request fails, done gets one of these errors:
//   - [*RefusedError] if the engine rejected the whole request.
//   - [*AcksError] if a Produce with acks=0 failed.
//   - [link.ErrClosed] after Close, and after a write to the data directory has failed.
//   - [link.ErrUnavailable] if the upstream cluster could not be reached or did not respond in time.
//   - Any other error if the request was abandoned.
//
// After an error, the API layer sends an error response or closes the client's connection. A successful Produce with
// acks=0 gets the same response as one with acks=1, which the caller must not send to the client.
func (c *Client) Do(req kmsg.Request, done func(kmsg.Response, error)) { c.Relay(req, nil, done) }

// Relay is like [Client.Do], but can stream a large Fetch response from an upstream cluster to the relay parameter,
// which may be nil. If relay.Begin accepts the response, done gets a decoded response without records, and the relay
// may read the whole frame as soon as done is called. If done gets an error, the relay must not send any more of the
// frame.
func (c *Client) Relay(req kmsg.Request, relay link.Relay, done func(kmsg.Response, error)) {
	if !c.engine.rules[req.Key()].exclusive {
		c.start(req, relay, done)
		return
	}
	go func() {
		c.engine.exclusiveMu.Lock()
		unlock := sync.OnceFunc(c.engine.exclusiveMu.Unlock)
		c.start(req, relay, func(resp kmsg.Response, err error) {
			unlock()
			done(resp, err)
		})
	}()
}

// start plans a request, and passes the plan's final response to done if there is one already. Otherwise it sends the
// request, either to the controller on a new connection or on a pooled connection.
func (c *Client) start(req kmsg.Request, relay link.Relay, done func(kmsg.Response, error)) {
	e := c.engine
	originalDone := done // done is wrapped below
	defer c.recoverPanic(req, nil, originalDone)
	plan, err := e.planRequest(req)
	if err == nil {
		err = checkMemberIDFits(req, c.caller.ClientID)
	}
	switch {
	case err != nil:
		go done(nil, err)
		return
	case plan.response != nil:
		go done(e.checkAcksZero(req, plan.response))
		return
	}
	if plan.toController && e.separateController {
		openController := func() (link.Conn, error) { return e.backend.Open(true) }
		sendOnNewConn(openController, c.caller, plan.req, func(resp kmsg.Response, err error) {
			defer c.recoverPanic(req, plan.req, originalDone)
			if err == nil {
				resp, err = plan.rewriteResponse(resp)
			}
			done(resp, err)
		})
		return
	}
	conn, err := c.pool.acquire(c)
	if err != nil {
		go done(nil, err)
		return
	}
	if embedded, ok := conn.(*memConn); ok {
		// Keep a group member's session alive while its JoinGroup or SyncGroup request waits.
		done = e.rebalances.watch(req, embedded, c.pool, done)
	}
	if done, err = e.journalTransaction(req, done); err != nil {
		c.pool.finishRequest(c, false, len(c.shareSessions)) // nothing was sent, so the connection has not failed
		go done(nil, err)
		return
	}
	done = c.journalGroups(req, done)
	plan.relay = relay
	c.forward(conn, req, plan, originalDone, done)
}

// recoverPanic is deferred wherever the engine works on req. After a panic it passes an error to done and closes c. The
// processed parameter is the request that the backend has just handled on behalf of req, or nil if nothing was sent
// yet. If the processed request stored data in kfake, the journal and the engine's other state may now be incomplete,
// so the panic is reported as fatal.
func (c *Client) recoverPanic(req, processed kmsg.Request, done func(kmsg.Response, error)) {
	value := recover()
	if value == nil {
		return
	}
	e := c.engine
	storedData := e.remote == nil && processed != nil &&
		(e.rules[processed.Key()].persistent || processed.Key() == kmsg.Produce.Int16() ||
			req.Key() == kmsg.DeleteRecords.Int16())
	err := e.panics.Report(value, storedData, slog.String("remote", c.caller.Addr.String()),
		slog.Int("key", int(req.Key())), slog.Int("version", int(req.GetVersion())))
	go func() {
		done(nil, err)
		c.Close()
	}()
}

// SendPipelined sends a Produce request behind the request in flight, on the same upstream connection. If that
// connection fails, both requests fail, so req cannot overtake the earlier request.
//
// SendPipelined returns false if it sent nothing, for example because the earlier request has completed, req has
// acks=0, or the backend is kfake. In that case done is not called, and the caller should use [Client.Do] after the
// earlier response.
func (c *Client) SendPipelined(req *kmsg.ProduceRequest, done func(kmsg.Response, error)) bool {
	conn := c.pool.acquireForPipelining(c)
	if conn == nil {
		return false
	}
	plan, err := c.engine.planRequest(req)
	unchanged := err == nil && plan.req == req
	sent := unchanged && conn.SendPipelined(c.caller, req, func(resp kmsg.Response, err error) {
		c.pool.finishRequest(c, err != nil, len(c.shareSessions))
		done(resp, err)
	})
	if !sent {
		c.pool.finishRequest(c, false, len(c.shareSessions)) // nothing was sent, so the connection has not failed
	}
	return sent
}

// forward sends the requests of a plan one after the other on conn, which the client holds until the last response. On
// a [Host] with several nodes, a request for a transaction coordinator uses a new connection to the coordinator
// instead. The final result goes to done, which is a wrapper around originalDone, the callback that was passed to
// [Client.Relay]. After a panic, originalDone is called directly.
func (c *Client) forward(
	conn link.Conn, req kmsg.Request, plan requestPlan, originalDone, done func(kmsg.Response, error),
) {
	send := conn.Send
	if plan.transactionalID != "" && len(c.engine.nodePools) > 1 {
		send = func(caller link.Caller, req kmsg.Request, callback func(kmsg.Response, error)) {
			sendOnNewConn(c.engine.coordinatorOpener(plan.transactionalID), caller, req, callback)
		}
	}
	caller := c.caller
	caller.Relay = plan.relay
	responded := func() {}
	if plan.beforeSend != nil {
		responded = plan.beforeSend()
	}
	send(caller, plan.req, func(resp kmsg.Response, err error) {
		responded()
		defer c.recoverPanic(req, plan.req, originalDone)
		if err == nil && plan.next != nil {
			next, nextErr := plan.next(resp)
			if nextErr == nil && next.response == nil {
				c.forward(conn, req, next, originalDone, done)
				return
			}
			resp, err = next.response, nextErr
			plan = requestPlan{} // this response is final, so it must not be rewritten
		}
		if err == nil {
			c.trackShareSessions(plan.req, resp)
		}
		c.pool.finishRequest(c, err != nil, len(c.shareSessions))
		if err == nil {
			resp, err = plan.rewriteResponse(resp)
		}
		if err != nil {
			done(nil, err)
			return
		}
		done(c.engine.checkAcksZero(req, resp))
	})
}

// Close is called when the client has disconnected. An idle connection returns to the pool. A connection with a request
// in flight or an open share session is closed, and the request fails with [link.ErrClosed], although a write may
// complete first. A second call does nothing.
func (c *Client) Close() { c.pool.removeClient(c) }

// trackShareSessions updates c.shareSessions after a ShareFetch or ShareAcknowledge response.
func (c *Client) trackShareSessions(req kmsg.Request, resp kmsg.Response) {
	var (
		group, member *string
		epoch         int32
		code          int16
	)
	switch req := req.(type) {
	case *kmsg.ShareFetchRequest:
		group, member, epoch = req.GroupID, req.MemberID, req.ShareSessionEpoch
		code = resp.(*kmsg.ShareFetchResponse).ErrorCode
	case *kmsg.ShareAcknowledgeRequest:
		group, member, epoch = req.GroupID, req.MemberID, req.ShareSessionEpoch
		code = resp.(*kmsg.ShareAcknowledgeResponse).ErrorCode
	default:
		return
	}
	if group == nil || member == nil {
		return
	}
	const finalEpoch = -1 // the epoch with which a client closes its share session
	key := *group + "\x00" + *member
	switch {
	case code == 0 && epoch == finalEpoch, code == kerr.ShareSessionNotFound.Code:
		delete(c.shareSessions, key)
	case code == 0:
		if c.shareSessions == nil {
			c.shareSessions = map[string]struct{}{}
		}
		c.shareSessions[key] = struct{}{}
	}
}

// checkAcksZero returns an [*AcksError] if req is a Produce with acks=0 and a partition failed, because such a client
// gets no response that could carry the error. Otherwise it returns resp.
func (e *Engine) checkAcksZero(req kmsg.Request, resp kmsg.Response) (kmsg.Response, error) {
	produce, ok := req.(*kmsg.ProduceRequest)
	if !ok || produce.Acks != 0 {
		return resp, nil
	}
	produced, ok := resp.(*kmsg.ProduceResponse)
	if !ok {
		return resp, nil
	}
	for i := range produced.Topics {
		t := &produced.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.ErrorCode != 0 {
				name, _ := e.topics.name(t.TopicID) // from v13 on, a Produce response has topic IDs instead of names
				return nil, &AcksError{Topic: cmp.Or(t.Topic, name), Partition: p.Partition, Code: p.ErrorCode}
			}
		}
	}
	return resp, nil
}

// Request sends a request on the broker's own behalf and waits for the response. If ctx ends first, it abandons the
// request and returns the error of ctx.
func (e *Engine) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	type result struct {
		resp kmsg.Response
		err  error
	}
	c := e.Client(netip.AddrPort{}, "")
	c.caller.BorrowsRecords = false // the response is used after the callback has returned
	results := make(chan result, 1)
	c.Do(req, func(resp kmsg.Response, err error) { results <- result{resp, err} })
	defer c.Close()
	select {
	case r := <-results:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
