package fleet

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// coordinatorNode is the node ID of the peer that is the group's coordinator. Both libraries give it a connection of its own.
const coordinatorNode = math.MaxInt32

// peer is one of an application's connections, over all its attempts. It is a member that never runs: the application's state
// machine owns its fields, and it counts in the group's tally as any member's connection does.
type peer struct {
	member
	node    int32 // negative for a bootstrap server
	listed  bool  // the application may use it for any request
	busy    bool  // an attempt or a request is under way
	up      bool  // held is set up
	down    bool  // its latest attempt or connection failed
	retired bool  // held is to be closed
	paced   int   // how many more requests are as small as a throttled library's
	used    time.Time
}

func (a *application) newPeer(node int32) *peer {
	p := &peer{node: node}
	p.population, p.cohort, p.route, p.index, p.id, p.app, p.backoff = a.population, a.cohort, a.route, a.index, -1, a, a.backoff
	return p
}

// peerAt returns the peer of a node, which from now on is at the address that a response has given.
func (a *application) peerAt(node int32, host string, port int32) *peer {
	i := slices.IndexFunc(a.peers, func(p *peer) bool { return p.node == node })
	if i < 0 {
		i = len(a.peers)
		a.update(func(*Tally) { a.peers = append(a.peers, a.newPeer(node)) })
	}
	p := a.peers[i]
	if target := p.resolve(host, uint16(port), a.route.targets[0].Address.Addr()); target != p.next {
		p.next = target
		p.retire()
	}
	return p
}

// name returns the peer's host name, or its address if a broker advertises that.
func (p *peer) name() string {
	if p.next.Name != "" {
		return p.next.Name
	}
	return p.next.Address.String()
}

// retire has the peer's connection closed.
func (p *peer) retire() {
	if p.held != nil {
		p.retired = true
		p.held.sock.interrupt()
		p.wake()
	}
}

// close ends the connection, if the broker has not, and counts its end.
func (p *peer) close(how How) Record {
	r := p.closeClient(p.held, how)
	p.held, p.up, p.retired = nil, false, false
	return r
}

// reap closes the connections that are retired or idle, and notices those that have ended.
func (a *application) reap() {
	for _, p := range a.peers {
		if p.held == nil || p.busy {
			continue
		}
		idle := a.library.idle > 0 && a.reached(p.used.Add(a.library.idle))
		if !p.retired && !idle && p.held.record().Outcome == Up {
			continue
		}
		wasUp, retired := p.up, p.retired
		if r := p.close(FIN); r.Outcome != ClosedByClient && !retired {
			a.unreachable = r.Phase == Connecting
			a.lose(p, p.backoff.next(&r, wasUp))
			if r.failedLogin() {
				a.failLogin()
			}
		} else if idle && a.library.reconnect.FromAttempt { // its backoff grows with each attempt, also with those that succeed
			p.due = p.backoff.next(&r, wasUp)
		}
	}
}

// lose reacts to a failed attempt or a lost connection. The peer is not tried again before retry.
func (a *application) lose(p *peer, retry time.Time) {
	p.down, p.due = true, retry
	a.hasLost = true
	a.refresh()
	if a.library.consumer {
		a.loseAsConsumer(p)
	}
}

// refresh makes the metadata due.
func (a *application) refresh() {
	if a.metadata.due.IsZero() || a.metadata.due.After(a.now) {
		a.metadata.due = a.now
	}
}

// usable reports whether a request can be sent to the peer now. If it has no connection, it gets one as soon as its backoff allows.
func (a *application) usable(ctx context.Context, p *peer) bool {
	if p.held == nil && a.reached(p.due) {
		a.connect(ctx, p)
	}
	a.missing = a.missing || !p.up && (p.down || !a.admitted)
	return p.up && !p.busy && !p.retired && a.reached(p.due) // which is now the end of a throttle time
}

func (a *application) connect(ctx context.Context, p *peer) {
	p.used = a.now
	if !p.next.Address.IsValid() {
		a.unreachable = true
		a.lose(p, p.unresolved(p.next))
		a.reached(p.due)
		return
	}
	c, err := p.newClient(ctx, p.next)
	if err != nil {
		return // the fleet is closed
	}
	p.held, p.busy = c, true
	go func() {
		up := p.open(ctx, c)
		a.post(func() {
			a.releaseSlot()
			if p.busy, p.used = false, a.now; up {
				a.established(p)
			}
		})
	}()
}

// established reacts to a connection that has been set up.
func (a *application) established(p *peer) {
	p.up, p.down = true, false
	if !p.listed || !a.library.restarts {
		return
	}
	for _, other := range a.peers { // they get another chance
		other.down = false
	}
	if a.reachedBroker = a.known; a.bootstrapped && !a.known {
		a.metadata.retry = a.now.Add(a.library.scan)
	}
}

// send sends a request for jobs, which stay due if the connection ends first. handle settles them, and says how to count the response.
func (a *application) send(ctx context.Context, p *peer, req kmsg.Request, jobs []*job, handle func(kmsg.Response, time.Time) reply) {
	c, sent := p.held, time.Now()
	for _, t := range jobs {
		t.running = true
	}
	p.busy = true
	p.update(func(*Tally) { p.sent = sent })
	go func() {
		var resp kmsg.Response
		up := c.exchange(ctx, func() kmsg.Request { return req }, func(got kmsg.Response) int16 {
			resp = got
			return 0
		})
		c.poke() // an end may have come with the response
		a.post(func() {
			p.busy, p.used = false, a.now
			for _, t := range jobs {
				t.running = false
			}
			if !up {
				return
			}
			r := handle(resp, sent)
			r.throttle = throttleOf(resp)
			p.due = a.now.Add(r.throttle)
			p.pace(r.throttle > 0)
			a.update(func(t *Tally) { a.responded(t, p, &r) })
		})
	}()
}

// hasBroker reports whether the application has a connection that it may use for any request.
func (a *application) hasBroker() bool {
	return slices.ContainsFunc(a.peers, func(p *peer) bool { return p.listed && p.up })
}

// anyBroker returns a connection for a request that every broker can serve, or nil if the application has to wait for one.
func (a *application) anyBroker(ctx context.Context) *peer {
	open := false
	for _, p := range a.peers {
		if p.listed && p.up && a.usable(ctx, p) {
			return p
		}
		open = open || p.listed && p.held != nil
	}
	if open {
		return nil
	}
	a.missing = true
	reachable := func(p *peer) bool { return p.listed && (!p.down || !a.library.restarts) && !p.due.After(a.now) }
	if a.library.rebootstraps && !slices.ContainsFunc(a.peers, reachable) {
		a.rebootstrap()
	}
	if p := a.leastRecent(); p != nil && a.reached(a.searchDue) {
		if a.searchDue = a.now.Add(a.library.search); a.unreachable {
			a.searchDue = a.now.Add(max(a.library.search, a.library.slowSearch))
		}
		if a.usable(ctx, p) { // Java's bootstrap connection may still be open
			return p
		}
	}
	return nil
}

// leastRecent returns the listed peer to try next: an open one, or else that with the oldest attempt among those not in their backoff.
func (a *application) leastRecent() (best *peer) {
	for i := range a.peers {
		switch p := a.peers[(i+a.index)%len(a.peers)]; { // applications start with different brokers
		case !p.listed:
		case p.held != nil:
			return p
		case a.reached(p.due) && (best == nil || p.used.Before(best.used)):
			best = p
		}
	}
	return best
}

// rebootstrap returns to the bootstrap servers.
func (a *application) rebootstrap() {
	if a.known && !a.reachedBroker && a.unreachable {
		a.searchDue = a.now.Add(a.library.scan)
	}
	a.known = false
	a.refresh()
	for _, p := range a.peers {
		p.listed = p.node < 0
		if a.library.restarts {
			p.retire()
			p.down, p.due, p.backoff.attempts = false, time.Time{}, 0
		}
	}
	if a.library.restarts && a.coordinator != nil {
		a.forgetCoordinator()
	}
	for i := range a.partitions {
		if !a.library.keepsLeaders {
			a.partitions[i].leader = nil
		}
	}
}
