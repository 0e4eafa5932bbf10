package upstream

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// tcpLink is a connection to a data plane somewhere else, made with its first request. Each request has a goroutine for
// as long as it has no answer; between two there is none.
type tcpLink struct {
	plane *Plane
	reach *reach // when it was opened

	// conn belongs to the goroutine of the request in flight; where one follows it, that one writes while the first reads.
	conn *remoteConn

	// muted: the last answer told its client to wait, and Kafka reads nothing more of the connection until then. Set before it is delivered.
	muted atomic.Bool

	mu      sync.Mutex
	last    *flight         // the newest request, while it has no answer
	ctx     context.Context // ends with the link; made with the first request
	cancel  context.CancelFunc
	made    *remoteConn // conn, for who closes the link
	closed  bool
	why     error // what a request in flight is answered, once closed
	calling int   // answers' functions that run
	idle    func()
}

var (
	_ link.Conn      = (*tcpLink)(nil)
	_ link.Pipeliner = (*tcpLink)(nil)
)

// flight is one request on its way.
type flight struct {
	out      outgoing // of plane.frames
	req      kmsg.Request
	patience time.Duration
	from     link.Caller

	answer func(kmsg.Response, error) // nil once somebody has taken it; guarded by tcpLink.mu
	// sent: all of it was written. Until then its maker's memory is in use, and only its own goroutine answers it. Guarded by tcpLink.mu.
	sent bool
	// writing and flying are what a request that follows waits for: before it writes, and before it reads.
	writing, flying sync.WaitGroup
}

// errAlone is why a request cannot follow another.
var errAlone = errors.New("no request is in flight")

func (l *tcpLink) Send(from link.Caller, req kmsg.Request, answer func(kmsg.Response, error)) {
	if err := l.launch(&flight{from: from, req: req, answer: answer}, false); err != nil {
		go answer(nil, err)
	}
}

// SendPipelined is send behind the request in flight. False: it was not taken, and gets no answer.
func (l *tcpLink) SendPipelined(from link.Caller, req kmsg.Request, answer func(kmsg.Response, error)) bool {
	return l.launch(&flight{from: from, req: req, answer: answer}, true) == nil
}

// launch encodes a request and starts its goroutine.
func (l *tcpLink) launch(f *flight, follows bool) (err error) {
	p := l.plane
	f.out, f.patience = newOutgoing(&p.frames, f.from.ClientID, f.req), patience(f.req)
	waiting := p.waiting.Add(int64(f.out.size))
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		err = l.why
	case follows && l.last == nil:
		err = errAlone
	case !follows && l.last != nil:
		err = link.ErrBusy
	case waiting > MaxPendingBytes, follows && waiting > maxFollowing:
		err = fmt.Errorf("%w: %d MB of requests are waiting for it", link.ErrUnavailable, MaxPendingBytes>>20)
	}
	if err != nil {
		p.waiting.Add(-int64(f.out.size))
		p.frames.Put(f.out.text)
		return err
	}
	if l.ctx == nil {
		l.ctx, l.cancel = context.WithCancel(p.ctx)
	}
	before := l.last
	l.last = f
	f.writing.Add(1)
	f.flying.Go(func() { l.fly(f, before) })
	return nil
}

// fly sends one request, behind another where before is not nil, and delivers its answer.
func (l *tcpLink) fly(f, before *flight) {
	p := l.plane
	corr, err := l.transmit(f, before)
	p.frames.Put(f.out.text)
	l.mu.Lock()
	f.sent = err == nil
	l.mu.Unlock()
	f.writing.Done()
	if before != nil {
		before.flying.Wait() // also after an error: its answer may be there
	}
	var (
		resp kmsg.Response
		used func()
	)
	if err == nil {
		resp, used, err = l.receive(f, corr)
	}
	p.waiting.Add(-int64(f.out.size))
	if err != nil {
		l.fail(f, err)
		return
	}
	l.muted.Store(throttled(resp))
	l.deliver(f, resp, nil)
	if used != nil {
		used()
	}
}

// throttled tells whether an answer has its client wait before it asks again.
func throttled(resp kmsg.Response) bool {
	t, ok := resp.(kmsg.ThrottleResponse)
	if !ok {
		return false
	}
	wait, _ := t.Throttle()
	return wait > 0
}

// receive reads the answer. used, where there is one, takes back its memory.
func (l *tcpLink) receive(f *flight, corr int32) (resp kmsg.Response, used func(), err error) {
	defer l.plane.panics.Catch(&err)
	var pool *wire.Buffers
	asked := 0
	if fetch, ok := f.req.(*kmsg.FetchRequest); ok {
		asked = int(min(max(fetch.MaxBytes, 0), link.MaxFetchBytes))
		if f.from.BorrowsRecords {
			pool = &l.plane.bodies
		}
	}
	err = l.conn.conn.SetReadDeadline(time.Now().Add(f.patience))
	if err != nil {
		return nil, nil, err
	}
	a, err := l.conn.next(pool, asked)
	if err != nil {
		return nil, nil, err
	}
	relayed, err := l.relay(f, corr, a)
	if relayed != nil || err != nil {
		return relayed, nil, err
	}
	body, err := a.all()
	if err != nil {
		return nil, nil, err
	}
	if pool != nil {
		used = func() { pool.Put(a.frame) }
	}
	resp = f.req.ResponseKind()
	return resp, used, link.DecodeResponse(body, corr, resp)
}

// transmit writes the request, over a connection that is made or authenticated anew where that has to be.
func (l *tcpLink) transmit(f, before *flight) (_ int32, err error) {
	defer l.plane.panics.Catch(&err)
	var unread time.Duration // how long Kafka may have good reason to read nothing
	switch {
	case before != nil:
		before.writing.Wait()
		if !before.sent {
			return 0, errAlone
		}
		unread = before.patience
	case l.conn == nil:
		if err := l.connect(); err != nil {
			return 0, err
		}
	case l.muted.Load():
		unread = f.patience
	}
	c := l.conn
	if c.expiring() {
		if before != nil {
			before.flying.Wait() // an exchange reads, too
		}
		if err := c.conn.SetDeadline(time.Now().Add(f.patience)); err != nil {
			return 0, err
		}
		if err := l.plane.authenticate(l.ctx, c); err != nil {
			return 0, err
		}
	}
	c.cutAfter(unackedMost + unread)
	if err := c.conn.SetWriteDeadline(time.Now().Add(f.patience + unread)); err != nil {
		return 0, err
	}
	c.corr++
	link.SetCorrelationID(f.out.text, c.corr)
	return c.corr, c.write(&f.out)
}

func (l *tcpLink) connect() error {
	c, err := l.plane.connect(l.ctx, l.reach.address)
	if err != nil {
		return err
	}
	l.mu.Lock()
	closed := l.closed
	l.conn, l.made = c, c
	l.mu.Unlock()
	if closed {
		_ = c.conn.Close()
		return link.ErrClosed
	}
	return nil
}

// fail ends the link: what comes next on its connection is nobody's. The watcher looks whether it is more than that.
func (l *tcpLink) fail(f *flight, err error) {
	l.mu.Lock()
	ours := !l.closed
	l.mu.Unlock()
	l.shut(fmt.Errorf("%w: %w", link.ErrUnavailable, err))
	l.mu.Lock()
	err = l.why
	l.mu.Unlock()
	if f.sent {
		err = link.MarkUnanswered(err)
	}
	l.deliver(f, nil, err)
	if ours {
		l.plane.LookAgain()
	}
}

// deliver hands over the answer, unless there was one already: the link was closed meanwhile.
func (l *tcpLink) deliver(f *flight, resp kmsg.Response, err error) {
	l.mu.Lock()
	answer := f.answer
	f.answer = nil
	if l.last == f {
		l.last = nil
	}
	l.calling++
	l.mu.Unlock()
	if answer != nil {
		answer(resp, err)
	}
	l.mu.Lock()
	l.calling--
	var idle func()
	if l.calling == 0 {
		idle, l.idle = l.idle, nil
	}
	l.mu.Unlock()
	if idle != nil {
		idle()
	}
}

func (l *tcpLink) WhenIdle(f func()) {
	l.mu.Lock()
	if l.calling > 0 {
		l.idle = f
		l.mu.Unlock()
		return
	}
	l.mu.Unlock()
	f()
}

// Alive is false also for a link of before the far end was lost, or moved: its connection may be half open.
func (l *tcpLink) Alive() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.closed && l.plane.reach.Load() == l.reach
}

// ShouldDiscard tells whether Kafka has the next request wait for what the last lessee did.
func (l *tcpLink) ShouldDiscard() bool { return l.muted.Load() }

func (l *tcpLink) Disconnect() { l.shut(link.ErrClosed) }

// shut closes the link once; err answers the last request if it was sent, on a goroutine of its own. Any other notices by itself.
func (l *tcpLink) shut(err error) {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return
	}
	l.closed, l.why = true, err
	var answer func(kmsg.Response, error)
	if f := l.last; f != nil && f.sent {
		answer, f.answer = f.answer, nil
	}
	made := l.made
	if l.cancel != nil {
		l.cancel()
	}
	l.mu.Unlock()
	if made != nil {
		_ = made.conn.Close()
	}
	if answer != nil {
		go answer(nil, link.MarkUnanswered(err)) // it was sent
	}
	l.plane.forget(l)
}

// patience is how long a request may be without an answer: what it says itself that it may take, and a while.
func patience(req kmsg.Request) time.Duration {
	const (
		enough = 30 * time.Second
		most   = 10 * time.Minute
		synced = 5 * time.Minute // a member waits for its leader, for as long as the rebalance may take
	)
	var own time.Duration
	switch r := req.(type) {
	case *kmsg.FetchRequest:
		own = time.Duration(r.MaxWaitMillis) * time.Millisecond
	case *kmsg.ShareFetchRequest:
		own = time.Duration(r.MaxWaitMillis) * time.Millisecond
	case *kmsg.JoinGroupRequest:
		own = time.Duration(max(r.RebalanceTimeoutMillis, r.SessionTimeoutMillis)) * time.Millisecond
	case *kmsg.SyncGroupRequest:
		own = synced
	case kmsg.TimeoutRequest:
		own = time.Duration(r.Timeout()) * time.Millisecond
	}
	return enough + min(max(own, 0), most)
}
