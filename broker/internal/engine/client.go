package engine

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// Client is the engine as one front-door connection sees it. While no request is in flight it costs nothing but
// itself. Its methods are safe for concurrent use, but it takes one request at a time, [Client.Follow] aside.
type Client struct {
	engine *Engine
	node   int32 // of a data plane that serves several brokers
	leases *leases
	from   link.Caller
	lease  lease               // guarded by leases.mu
	shares map[string]struct{} // open share sessions; touched by the request in flight alone
}

// SetClientID changes the client id of the requests that follow. Not to be called while one other than a Produce is in flight.
func (c *Client) SetClientID(id string) { c.from.ClientID = id }

// Do hands req over and returns at once. done is called exactly once, on another goroutine, and must not block or panic;
// the next Do may come from within it. req is not changed, but must not be changed before done was called either: the
// data plane may keep parts of it.
//
// The records of a Fetch answer are the caller's only until done returns. Errors: [*RefusedError] when the guard
// refused the request, [*AcksError] when a Produce with acks=0 failed, [ErrClosed] after Close, [ErrUnavailable] when a
// data plane somewhere else could not be reached or did not answer in time; any other means that the data plane gave the request up. After each of these the front
// door answers in the request's own shape or closes the connection. A Produce with acks=0 that succeeded is answered
// as one with acks=1 is; nothing of it goes to the client.
func (c *Client) Do(req kmsg.Request, done func(kmsg.Response, error)) { c.Relay(req, nil, done) }

// Relay is Do for a Fetch whose answer to may take while it arrives. Where to.Begin did, what done gets has no records, and the whole
// frame may be read once it gets that; after an error the answer goes no further.
func (c *Client) Relay(req kmsg.Request, to link.Relay, done func(kmsg.Response, error)) {
	e, caller := c.engine, done
	defer c.survive(req, nil, caller)
	pass, err := e.admit(req)
	switch {
	case err != nil:
		go done(nil, err)
		return
	case pass.answer != nil:
		go done(e.finishAcks(req, pass.answer))
		return
	}
	before := e.plane.WriteFailures()
	if pass.controller && e.separateController {
		sendOver(func() (link.Conn, error) { return e.plane.Open(true) }, c.from, pass.req, func(resp kmsg.Response, err error) {
			defer c.survive(req, pass.req, caller)
			if err == nil {
				resp, err = pass.finish(resp)
			}
			if err == nil {
				err = e.checkKept(req, before)
			}
			done(resp, err)
		})
		return
	}
	l, err := c.leases.take(c)
	if err != nil {
		go done(nil, err)
		return
	}
	if embedded, ok := l.(*memLink); ok {
		done = e.rebalances.watch(req, embedded, c.leases, done)
	}
	if done, err = e.journaled(req, done); err != nil {
		c.leases.answered(c, false, len(c.shares))
		go done(nil, err)
		return
	}
	pass.relay = to
	c.forward(l, req, pass, caller, func(resp kmsg.Response, err error) {
		if err == nil {
			err = e.checkKept(req, before)
		}
		if err != nil {
			resp = nil
		}
		done(resp, err)
	})
}

// survive is deferred wherever the engine works on req. After a panic it closes c and passes the error to done. answered is the
// request that kfake has just carried out for req, or nil. If that stored something, the journal and the other records that are
// kept beside kfake's may lack it, so the panic is fatal.
func (c *Client) survive(req, answered kmsg.Request, done func(kmsg.Response, error)) {
	p := recover()
	if p == nil {
		return
	}
	e := c.engine
	stored := e.remote == nil && answered != nil &&
		(e.rules[answered.Key()].kept || answered.Key() == kmsg.Produce.Int16() || req.Key() == kmsg.DeleteRecords.Int16())
	err := e.panics.Report(p, stored, slog.String("remote", c.from.Addr.String()), slog.Int("key", int(req.Key())), slog.Int("version", int(req.GetVersion())))
	go func() {
		done(nil, err)
		c.Close()
	}()
}

// Follow is Do for a Produce while another is in flight: each batch goes behind that one's of its partition, over the same connection to a
// data plane somewhere else, and is lost if that is. So it overtakes none. False: nothing was sent and done will not be called, as where
// the other has ended meanwhile; req is then for Do, after the other's answer.
func (c *Client) Follow(req *kmsg.ProduceRequest, done func(kmsg.Response, error)) bool {
	l := c.leases.join(c)
	if l == nil {
		return false
	}
	pass, err := c.engine.admit(req)
	unchanged := err == nil && pass.req == req
	follows := unchanged && l.SendPipelined(c.from, req, func(resp kmsg.Response, err error) {
		c.leases.answered(c, err != nil, len(c.shares))
		done(resp, err)
	})
	if !follows {
		c.leases.answered(c, false, len(c.shares))
	}
	return follows
}

// checkKept refuses an answer that a kill would make untrue: something could not be written since before. It may have
// been another's; on a full disk that is no matter.
func (e *Engine) checkKept(req kmsg.Request, before uint64) error {
	if e.rules[req.Key()].kept && e.plane.WriteFailures() != before {
		return refuse(req, kerr.KafkaStorageError, "the write to disk failed")
	}
	return nil
}

// forward sends what the guard let pass, over the link that the client leases until the last answer. done ends with a call of
// caller.
func (c *Client) forward(l link.Conn, req kmsg.Request, pass passage, caller, done func(kmsg.Response, error)) {
	send := l.Send
	if pass.about != "" && len(c.engine.hosted) > 1 {
		send = func(from link.Caller, req kmsg.Request, answer func(kmsg.Response, error)) {
			sendOver(c.engine.coordinator(pass.about), from, req, answer)
		}
	}
	from := c.from
	from.Relay = pass.relay
	send(from, pass.req, func(resp kmsg.Response, err error) {
		defer c.survive(req, pass.req, caller)
		if err == nil && pass.then != nil {
			next, nextErr := pass.then(resp)
			if nextErr == nil && next.answer == nil {
				c.forward(l, req, next, caller, done)
				return
			}
			resp, err, pass = next.answer, nextErr, passage{}
		}
		if err == nil {
			c.noteShares(pass.req, resp)
		}
		c.leases.answered(c, err != nil, len(c.shares))
		if err == nil {
			resp, err = pass.finish(resp)
		}
		if err != nil {
			done(nil, err)
			return
		}
		done(c.engine.finishAcks(req, resp))
	})
}

// Close says that the client is gone: its link is closed and what is in flight cancelled, with [ErrClosed] to its done; a Produce
// may be answered first. A second call does nothing.
func (c *Client) Close() { c.leases.drop(c) }

// noteShares follows which share sessions are open on the client's link.
func (c *Client) noteShares(req kmsg.Request, resp kmsg.Response) {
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
	const finalEpoch = -1
	key := *group + "\x00" + *member
	switch {
	case code == 0 && epoch == finalEpoch, code == kerr.ShareSessionNotFound.Code:
		delete(c.shares, key)
	case code == 0:
		if c.shares == nil {
			c.shares = map[string]struct{}{}
		}
		c.shares[key] = struct{}{}
	}
}

// finishAcks turns a failed partition of a Produce with acks=0 into an error, which is all that its client will notice.
func (e *Engine) finishAcks(req kmsg.Request, resp kmsg.Response) (kmsg.Response, error) {
	produce, ok := req.(*kmsg.ProduceRequest)
	if !ok || produce.Acks != 0 {
		return resp, nil
	}
	answer, ok := resp.(*kmsg.ProduceResponse)
	if !ok {
		return resp, nil
	}
	for i := range answer.Topics {
		t := &answer.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.ErrorCode != 0 {
				name, _ := e.topics.name(t.TopicID) // a response of v13 has no names
				return nil, &AcksError{Topic: cmp.Or(t.Topic, name), Partition: p.Partition, Code: p.ErrorCode}
			}
		}
	}
	return resp, nil
}

// Request makes one of the broker's own requests and waits for its answer. When ctx ends the request is cancelled.
func (e *Engine) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	type outcome struct {
		resp kmsg.Response
		err  error
	}
	c := e.Client(netip.AddrPort{}, "")
	c.from.BorrowsRecords = false
	got := make(chan outcome, 1)
	c.Do(req, func(resp kmsg.Response, err error) { got <- outcome{resp, err} })
	defer c.Close()
	select {
	case o := <-got:
		return o.resp, o.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
