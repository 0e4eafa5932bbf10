package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

const (
	// lingerTime is how long a client keeps its connection after a response, because most clients send another request
	// soon.
	lingerTime = 100 * time.Millisecond
	// maxIdleConns limits the idle connections in a pool for kfake. Each one costs three goroutines and about 10 KB.
	maxIdleConns = 32
)

// idleConn is a pooled connection that no client holds.
type idleConn struct {
	conn  link.Conn
	since time.Time
}

// connPool lends backend connections to clients for as long as they need them.
//
// A client acquires a connection when it sends a request, and keeps it for a short linger time after the response. The
// connection then becomes idle, and available to other clients. If a client disconnects during a request, its
// connection is closed, which cancels the request. A connPool is safe for concurrent use, and its mutex guards the
// lease of each of its clients.
type connPool struct {
	open        func(toController bool) (link.Conn, error)
	linger      time.Duration
	maxIdle     int           // the most idle connections to keep
	idleTimeout time.Duration // how long a connection may stay idle; 0 means forever

	mu   sync.Mutex
	idle []idleConn // used as a stack (last in, first out), so that surplus connections stay unused and can expire
	// oldest and newest are the ends of the list of lingering clients, which is ordered by their last response.
	oldest         *Client
	newest         *Client
	timer          *time.Timer
	sweepScheduled bool
	sweepAt        time.Time // when the next sweep is due; valid only while sweepScheduled is set
	closed         bool
}

// lease is a client's hold on a pooled connection. While the client lingers, the older and newer fields link it into
// the pool's list of lingering clients. It is guarded by connPool.mu.
type lease struct {
	conn          link.Conn
	inFlight      int // the number of requests in flight
	clientClosed  bool
	shareSessions int // the number of open share sessions, which are tied to the connection
	lingerStart   time.Time
	older         *Client
	newer         *Client
}

// acquire returns a connection for c's next request: the one that c still holds, an idle one, or a new one. Unless it
// fails, the caller must call finishRequest.
func (p *connPool) acquire(c *Client) (link.Conn, error) {
	p.mu.Lock()
	switch {
	case p.closed || c.lease.clientClosed:
		p.mu.Unlock()
		return nil, link.ErrClosed
	case c.lease.inFlight > 0:
		p.mu.Unlock()
		return nil, link.ErrBusy
	}
	c.lease.inFlight++
	if conn := c.lease.conn; conn != nil {
		p.stopLingering(c)
		if conn.Alive() {
			p.mu.Unlock()
			return conn, nil
		}
		c.lease.conn = nil
	}
	for len(p.idle) > 0 {
		last := len(p.idle) - 1
		conn := p.idle[last].conn
		p.idle[last] = idleConn{}
		p.idle = p.idle[:last]
		if !conn.Alive() {
			continue
		}
		c.lease.conn = conn
		p.mu.Unlock()
		return conn, nil
	}
	p.mu.Unlock()

	const toController = false
	conn, err := p.open(toController)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		c.lease.inFlight--
		return nil, err
	}
	if p.closed || c.lease.clientClosed {
		c.lease.inFlight--
		go conn.Disconnect()
		return nil, link.ErrClosed
	}
	c.lease.conn = conn
	return conn, nil
}

// acquireForPipelining returns the connection on which c has a request in flight, and counts one more request. It
// returns nil if there is no such connection, or if it does not support pipelining.
func (p *connPool) acquireForPipelining(c *Client) link.Pipeliner {
	p.mu.Lock()
	defer p.mu.Unlock()
	conn, canPipeline := c.lease.conn.(link.Pipeliner)
	if !canPipeline || c.lease.inFlight == 0 {
		return nil
	}
	c.lease.inFlight++
	return conn
}

// finishRequest ends one of c's requests. shareSessions is the number of share sessions that c has open now. The
// connection is closed if the request failed, or if the pool or c is closed. Otherwise c keeps the connection. If c has
// no share session and no other request in flight, it starts to linger: the pool takes the connection back after
// p.linger.
func (p *connPool) finishRequest(c *Client, failed bool, shareSessions int) {
	p.mu.Lock()
	conn := c.lease.conn
	c.lease.inFlight--
	c.lease.shareSessions = shareSessions
	var discard link.Conn
	switch {
	case conn == nil: // c no longer has the connection: c was closed, or an earlier pipelined request failed
	case failed || p.closed || c.lease.clientClosed:
		discard = conn
		c.lease.conn = nil
	case shareSessions > 0 || c.lease.inFlight > 0: // c still needs the connection, so it does not linger
	default:
		p.startLingering(c)
	}
	p.mu.Unlock()
	if discard != nil {
		discard.Disconnect()
	}
}

// removeClient ends the lease of a closed client. The connection returns to the pool, unless it has a request in flight
// or a share session, in which case it is closed.
func (p *connPool) removeClient(c *Client) {
	p.mu.Lock()
	conn := c.lease.conn
	c.lease.clientClosed = true
	c.lease.conn = nil
	reusable := conn != nil && c.lease.inFlight == 0 && c.lease.shareSessions == 0
	if reusable {
		p.stopLingering(c)
	}
	p.mu.Unlock()
	switch {
	case reusable:
		conn.WhenIdle(func() { p.putIdle(conn) })
	case conn != nil:
		conn.Disconnect()
	}
}

// putIdle adds a connection to the pool's idle connections. It closes the connection instead if it cannot be reused, or
// if the pool is full or closed.
func (p *connPool) putIdle(conn link.Conn) {
	reusable := conn.Alive() && !conn.ShouldDiscard()
	p.mu.Lock()
	keep := reusable && !p.closed && len(p.idle) < p.maxIdle
	if keep {
		p.idle = append(p.idle, idleConn{conn, time.Now()})
		if p.idleTimeout > 0 {
			p.scheduleSweep(p.idleTimeout)
		}
	}
	p.mu.Unlock()
	if !keep {
		conn.Disconnect()
	}
}

// startLingering appends c to the list of lingering clients, which keep their connection for p.linger after a response.
// The caller must hold p.mu.
func (p *connPool) startLingering(c *Client) {
	c.lease.lingerStart = time.Now()
	c.lease.older, c.lease.newer = p.newest, nil
	if p.newest != nil {
		p.newest.lease.newer = c
	} else {
		p.oldest = c
	}
	p.newest = c
	p.scheduleSweep(p.linger)
}

// stopLingering removes c from the list of lingering clients. The caller must hold p.mu.
func (p *connPool) stopLingering(c *Client) {
	if c.lease.older == nil && p.oldest != c {
		return // c is not in the list, for example because it has a share session
	}
	if c.lease.older != nil {
		c.lease.older.lease.newer = c.lease.newer
	} else {
		p.oldest = c.lease.newer
	}
	if c.lease.newer != nil {
		c.lease.newer.lease.older = c.lease.older
	} else {
		p.newest = c.lease.older
	}
	c.lease.older, c.lease.newer = nil, nil
}

// scheduleSweep makes sure that sweep runs after delay at the latest, unless the pool is closed. The caller must hold
// p.mu.
func (p *connPool) scheduleSweep(delay time.Duration) {
	due := time.Now().Add(delay)
	scheduledInTime := p.sweepScheduled && !due.Before(p.sweepAt)
	if p.closed || scheduledInTime {
		return
	}
	p.sweepScheduled, p.sweepAt = true, due
	if p.timer == nil {
		p.timer = time.AfterFunc(delay, p.sweep)
		return
	}
	p.timer.Reset(delay)
}

// sweep takes connections back from the clients that have sent no request for p.linger, and closes the connections that
// have been idle for p.idleTimeout. It schedules the next sweep if any client or connection has time left.
func (p *connPool) sweep() {
	p.mu.Lock()
	p.sweepScheduled = false
	var released, expired []link.Conn
	for c := p.oldest; c != nil && !p.closed; c = p.oldest {
		if wait := p.linger - time.Since(c.lease.lingerStart); wait > 0 {
			p.scheduleSweep(wait)
			break
		}
		p.stopLingering(c)
		released = append(released, c.lease.conn)
		c.lease.conn = nil
	}
	for p.idleTimeout > 0 && len(p.idle) > 0 && !p.closed {
		if wait := p.idleTimeout - time.Since(p.idle[0].since); wait > 0 {
			p.scheduleSweep(wait)
			break
		}
		expired = append(expired, p.idle[0].conn)
		p.idle = slices.Delete(p.idle, 0, 1)
	}
	p.mu.Unlock()
	for _, conn := range expired {
		conn.Disconnect()
	}
	for _, conn := range released {
		conn.WhenIdle(func() { p.putIdle(conn) })
	}
}

// close stops the pool from lending connections. The backend closes the connections themselves.
func (p *connPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.idle = nil
	if p.timer != nil {
		p.timer.Stop()
	}
}
