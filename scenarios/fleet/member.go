package fleet

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// member is one client of a population, over all its connections. It has a goroutine only while it has something to do, and never
// more than one: see [member.wake]. That goroutine owns the fields from id to timer, and is the only one that sends requests.
type member struct {
	population *Population
	cohort     *cohort
	route      *route
	index      int
	app        *application // that the member is, or is a connection of; nil for a client with one connection
	wakes      atomic.Int32 // calls of wake since the member last rested
	probe      atomic.Bool  // a probe is to be sent

	id        int32 // its place in the fleet, which each connection takes over; -1 before the first
	backoff   backoff
	cursor    cursor
	held      *client       // the connection, once it is set up
	next      Target        // of the next attempt
	byAddress Target        // the latest that a broker has advertised without a name
	turn      int           // the position in the cohort's targets
	slot      chan struct{} // it holds one place in this during its first attempt, if the cohort has Parallel
	hops      int           // consecutive moves to a leader
	due       time.Time     // of the next request if held is set, or else of the next attempt
	planned   time.Time     // of the next request, between two connections; zero before the first
	expires   time.Time     // when held has reached the cohort's Lifetime
	timer     *time.Timer

	// Guarded by the population's lock.
	state     memberState
	since     time.Time // from when it is waiting
	client    *client   // nil between connections
	target    Target
	doubted   time.Time // zero: the connection is not in doubt
	sent      time.Time // of the request that is under way
	disturbed time.Time // zero: the connection has worked since its network path last changed
	sampled   Phase     // the latest step of the connection whose latency is in the tally
	counted   bool      // the connection has counted as connected
	throttled bool      // the latest response on the connection had a throttle time
	admitted  bool      // it has been connected, and has not lost a connection since
}

type memberState int

const (
	waiting memberState = iota
	connected
	gone
)

// update changes the member and its group's tally under the population's lock.
func (m *member) update(change func(*Tally)) {
	m.population.mu.Lock()
	defer m.population.mu.Unlock()
	change(m.cohort.tally)
}

// wake has the member look for something to do. It never blocks, and anyone may call it at any time.
func (m *member) wake() {
	if m.app != nil {
		m = m.app.member
	}
	if m.wakes.Add(1) == 1 {
		go m.run(m.cohort.life)
	}
}

// run returns when the member rests or has ended. An ended member keeps its count of wakes, so it never runs again.
func (m *member) run(ctx context.Context) {
	for seen := m.wakes.Load(); m.advance(ctx); seen = m.wakes.Load() {
		if m.wakes.CompareAndSwap(seen, 0) {
			return
		}
	}
	m.timer.Stop()
	m.update(m.leave)
	m.cohort.running.Done()
}

// advance does all that is due. It returns false if the member has ended: with ctx, or because its group does not reconnect.
func (m *member) advance(ctx context.Context) bool {
	if m.app != nil {
		return m.app.advance(ctx)
	}
	for alive := true; alive; {
		switch c := m.held; {
		case c != nil && (ctx.Err() != nil || c.record().Outcome != Up):
			alive = m.finish(c, nil, c.group.behaviour().authenticates())
		case ctx.Err() != nil:
			alive = false
		case m.lifeLeft() <= 0:
			m.hops = 0 // it comes back at once
			alive = m.finish(c, &m.next, true)
		case c != nil && m.probe.Swap(false):
			m.sendProbe(ctx, c)
		case c != nil && !c.group.behaviour().repeats():
			if m.cohort.Lifetime > 0 {
				m.timer.Reset(m.lifeLeft())
			}
			return true
		case time.Until(m.due) > 0:
			m.timer.Reset(min(time.Until(m.due), m.lifeLeft()))
			return true
		case c == nil:
			alive = m.attempt(ctx)
		default:
			alive = m.repeat(ctx, c)
		}
	}
	return false
}

// lifeLeft returns the time until the member closes its connection because of the cohort's Lifetime.
func (m *member) lifeLeft() time.Duration {
	if m.held == nil || m.cohort.Lifetime <= 0 {
		return math.MaxInt64
	}
	return time.Until(m.expires)
}

// newClient begins an attempt. The caller owns the client.
func (m *member) newClient(ctx context.Context, target Target) (*client, error) {
	target = m.located(target)
	c, err := m.population.fleet.placeClient(m.route.groupAt(target), m.index, m.id)
	if err != nil {
		return nil, err
	}
	m.id, m.cursor.located = c.id, false
	c.cursor, c.ended = &m.cursor, m.wake
	c.timeout = cmp.Or(m.cohort.Reconnect.Request, c.timeout)
	c.setupBy = time.Now().Add(cmp.Or(m.backoff.setup(), m.population.fleet.timeout))
	m.update(func(t *Tally) {
		t.Counts[CountAttempts]++
		m.client, m.target, m.doubted, m.sampled, m.counted = c, target, time.Time{}, "", false
		m.disturbed = time.Time{}
	})
	if ctx.Err() != nil || m.located(target) != target {
		c.sock.interrupt() // member.interrupt or a move may have come before m.client was set
	}
	return c, nil
}

// interrupt makes the member notice that its cohort's life has ended, even while it waits for the broker.
func (m *member) interrupt() {
	m.update(func(*Tally) {
		if m.client != nil {
			m.client.sock.interrupt()
		}
	})
	m.wake()
}

// attempt sets up a connection. Like repeat and finish, it reports whether the member goes on.
func (m *member) attempt(ctx context.Context) bool {
	if !m.next.Address.IsValid() {
		return m.retry(m.unresolved(m.next), false)
	}
	c, err := m.newClient(ctx, m.next)
	if err != nil {
		return false // the fleet is closed
	}
	up := m.open(ctx, c)
	m.releaseSlot()
	if !up {
		return m.finish(c, nil, false)
	}
	b := c.group.behaviour()
	if b.followsLeader() {
		if leader, _, ok := m.request(ctx, c); leader != nil || !ok {
			return m.finish(c, leader, false)
		}
	}
	if b.authenticates() {
		m.update(m.admit)
	}
	m.held, m.due, m.expires = c, m.resume(), time.Now().Add(m.cohort.Lifetime)
	return true
}

// open sets up the connection of a new client, releases the client, and reports whether it is up.
func (m *member) open(ctx context.Context, c *client) bool {
	c.open(ctx)
	c.setupBy = time.Time{}
	up, renew := !c.over, c.renew
	c.release()
	if !up {
		return false
	}
	if !renew.IsZero() {
		c.fleet.agenda.add(renew, func() { c.fleet.reauthenticate(c) })
	}
	m.update(func(t *Tally) { m.opened(t, new(c.record())) })
	return true
}

// resume returns when the first request on a new connection is due. A reconnect keeps the schedule, and makes up for one request at most.
func (m *member) resume() time.Time {
	every := m.cohort.Every
	switch late := time.Since(m.planned); {
	case m.planned.IsZero():
		return time.Now().Add(time.Duration(float64(every) * fraction(m.index)))
	case late > 0:
		return m.planned.Add(late.Truncate(every))
	}
	return m.planned
}

// unresolved counts a refused attempt at a target without an address, although it sends no packet. It returns when to try again.
func (m *member) unresolved(target Target) time.Time {
	m.update(func(t *Tally) {
		t.Counts[CountAttempts]++
		t.Counts[CountRefused]++
		t.LastError = fmt.Sprintf("a broker advertises %s, which has no address that the clients can reach", target.Name)
		if m.app != nil {
			m.app.warn(t.LastError)
		}
	})
	now := time.Now()
	return m.backoff.next(&Record{Started: now, Ended: now, Outcome: Unreachable}, false)
}

// repeat sends the request that is due, and plans the next.
func (m *member) repeat(ctx context.Context, c *client) bool {
	leader, throttle, up := m.request(ctx, c)
	if leader != nil || !up {
		return m.finish(c, leader, true)
	}
	if m.due = m.due.Add(c.group.Every); time.Until(m.due) < throttle {
		m.due = time.Now().Add(throttle)
	}
	return true
}

// finish closes a connection unless it has ended, and plans the next attempt. leader is set if the client chooses to leave for it.
func (m *member) finish(c *client, leader *Target, wasConnected bool) bool {
	if m.held != nil {
		m.held, m.planned = nil, m.due
	}
	how := FIN
	if leader == nil {
		m.update(func(*Tally) { how = m.cohort.how })
	}
	r := m.closeClient(c, how)
	if leader == nil {
		return m.retry(m.backoff.next(&r, wasConnected), wasConnected)
	}
	m.next, m.due = *leader, time.Now().Add(time.Duration(min(m.hops, 1))*retryBackoff) // it waits while brokers disagree about the leader
	m.hops++
	return true
}

// closeClient closes a connection unless it has ended, and counts its end.
func (m *member) closeClient(c *client, how How) Record {
	_, err := c.close(how)
	r := c.record()
	m.update(func(t *Tally) {
		m.population.err = cmp.Or(m.population.err, err)
		m.ended(t, &r)
	})
	return r
}

// retry plans the next attempt, at the next target if the last one failed. It returns false if the group does not reconnect.
func (m *member) retry(due time.Time, wasConnected bool) bool {
	if !wasConnected {
		m.turn++
		m.byAddress = Target{}
		m.next = m.route.targets[m.turn%len(m.route.targets)]
	}
	m.due, m.hops = due, 0
	return m.cohort.Reconnect.Backoff != 0
}

func (m *member) sendProbe(ctx context.Context, c *client) {
	if !c.group.behaviour().authenticates() {
		return
	}
	sent := time.Now()
	if _, err := c.fleet.Call(ctx, int(c.id), kmsg.NewPtrApiVersionsRequest()); err == nil {
		m.update(func(t *Tally) { m.confirm(t, sent) })
	}
}

// request sends the behaviour's next request. leader is set if the response names another broker as the partition's leader.
func (m *member) request(ctx context.Context, c *client) (leader *Target, throttle time.Duration, up bool) {
	sent := time.Now()
	m.update(func(*Tally) { m.sent = sent })
	r, up := c.work(ctx)
	if !up {
		return nil, 0, false
	}
	m.update(func(t *Tally) { m.responded(t, &r) })
	c.poke() // an end may have come with the response
	if r.leader == nil || !m.cohort.followsLeaders() || r.alone && m.cohort.Pinned {
		return nil, r.throttle, true
	}
	target := m.resolve(r.leader.Host, uint16(r.leader.Port), c.group.Target.Addr())
	if m.located(target).Address == c.group.Target {
		return nil, r.throttle, true
	}
	return &target, 0, true
}
