package fleet

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// member is one client of a population, over all its connections. Its goroutine is the only one that sends requests.
type member struct {
	population *Population
	cohort     *cohort
	index      int
	id         int32 // its place in the fleet, which each connection takes over; -1 before the first
	backoff    backoff
	cursor     cursor
	probe      chan struct{}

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
	admitted  bool      // it has been connected at some time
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

// run connects, again and again if the group reconnects, until ctx ends.
func (m *member) run(ctx context.Context) {
	defer m.update(m.leave)
	targets, turn := m.cohort.Targets, m.index
	target, due, hops := targets[turn%len(targets)], m.since, 0
	for sleepUntil(ctx, due) {
		c, err := m.newClient(target)
		if err != nil {
			return // the fleet is closed
		}
		leader, wasConnected := m.live(ctx, c)
		r := c.record()
		m.update(func(t *Tally) { m.ended(t, &r) })
		switch {
		case leader != nil:
			const metadataBackoff = 100 * time.Millisecond // while brokers disagree about the leader
			target, due = *leader, time.Now().Add(time.Duration(min(hops, 1))*metadataBackoff)
			hops++
			continue
		case m.cohort.Reconnect.Backoff == 0:
			return
		case !wasConnected:
			turn++
			target = targets[turn%len(targets)]
		}
		due, hops = m.backoff.next(&r, wasConnected), 0
	}
}

// sleepUntil reports whether the time came before ctx ended.
func sleepUntil(ctx context.Context, due time.Time) bool {
	timer := time.NewTimer(time.Until(due))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// newClient begins an attempt. The caller owns the client.
func (m *member) newClient(target Target) (*client, error) {
	g := *m.cohort.ready
	g.Target, g.config = target.Address, g.config.Clone()
	g.config.ServerName = cmp.Or(g.TLS.ServerName, target.Name, target.Address.Addr().String())
	c, err := m.population.fleet.placeClient(&g, m.index, m.id)
	if err != nil {
		return nil, err
	}
	m.id, m.cursor.located = c.id, false
	c.cursor, c.ended = &m.cursor, make(chan struct{})
	c.timeout = cmp.Or(m.cohort.Reconnect.Request, c.timeout)
	c.setupBy = time.Now().Add(cmp.Or(m.backoff.setup(), m.population.fleet.timeout))
	m.update(func(t *Tally) {
		t.Counts[CountAttempts]++
		m.client, m.target, m.doubted, m.sampled, m.counted = c, target, time.Time{}, "", false
		m.disturbed = time.Time{}
	})
	return c, nil
}

// live takes a connection from socket() to its end. leader is set if the client has left for its partition's leader.
func (m *member) live(ctx context.Context, c *client) (leader *Target, wasConnected bool) {
	defer context.AfterFunc(ctx, c.sock.interrupt)()
	c.open(ctx)
	c.setupBy = time.Time{}
	up, renew := !c.over, c.renew
	c.release()
	if !up {
		return nil, false
	}
	if !renew.IsZero() {
		c.fleet.agenda.add(renew, func() { c.fleet.reauthenticate(c) })
	}
	b, r := c.group.behaviour(), c.record()
	m.update(func(t *Tally) { m.opened(t, &r) })
	if b.followsLeader() {
		leader, _, up = m.request(ctx, c)
	}
	if wasConnected = up && leader == nil && b.authenticates(); wasConnected {
		m.update(m.admit)
	}
	if up && leader == nil {
		leader = m.hold(ctx, c)
	}
	how := FIN
	if leader == nil {
		m.update(func(*Tally) { how = m.cohort.how })
	}
	if _, err := c.close(how); err != nil {
		m.update(func(*Tally) { m.population.err = cmp.Or(m.population.err, err) })
	}
	return leader, wasConnected
}

// hold sends the behaviour's requests until the connection or ctx ends, or until it finds that another broker is the leader.
func (m *member) hold(ctx context.Context, c *client) *Target {
	every := c.group.Every
	due := time.Now().Add(time.Duration(float64(every) * fraction(m.index)))
	timer := time.NewTimer(time.Until(due))
	defer timer.Stop()
	if !c.group.behaviour().repeats() {
		timer.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.ended:
			return nil
		case <-m.probe:
			m.sendProbe(ctx, c)
		case <-timer.C:
			leader, throttle, up := m.request(ctx, c)
			if leader != nil || !up {
				return leader
			}
			if due = due.Add(every); time.Until(due) < throttle {
				due = time.Now().Add(throttle)
			}
			timer.Reset(time.Until(due))
		}
	}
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
	if r.leader == nil || m.cohort.Resolve == nil {
		return nil, r.throttle, true
	}
	target, ok := m.cohort.Resolve(r.leader.Host, uint16(r.leader.Port))
	if !ok {
		err := fmt.Errorf("group %s: the leader of topic %s advertises %s:%d, which the clients cannot resolve",
			c.group.Name, c.group.Topic, r.leader.Host, r.leader.Port)
		m.update(func(*Tally) { m.population.err = cmp.Or(m.population.err, err) })
	}
	if !ok || target.Address == c.group.Target {
		return nil, r.throttle, true
	}
	return &target, 0, true
}
