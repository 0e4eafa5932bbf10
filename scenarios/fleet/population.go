package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"iter"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/internal/step/health"
)

// Cohort describes one group of clients in a [Population]: a [Group], plus where its clients connect and how they
// reconnect.
type Cohort struct {
	// Group describes the clients. Its Target is used only if the cohort has neither Targets nor Origins.
	Group
	// Targets are the listeners to connect to. Clients are spread evenly over them, and try the next one after a failed
	// attempt.
	Targets []Target
	// Resolve maps the advertised host and port of a partition's leader to a target. If it is nil, Hosts is used.
	// Without either, clients stay at their target.
	Resolve func(host string, port uint16) (Target, bool) `json:"-"`
	// Rate is the number of clients per second that make their first attempt. With 0, all start immediately.
	Rate      float64
	Reconnect Reconnect
	// Parallel limits the number of clients that are in their first attempt at the same time. Each worker process
	// allows at least one. 0 means no limit.
	Parallel int
	// ByTarget starts all clients of one target before those of the next, and those of one worker process before those of
	// the next, at the pace of Rate and Parallel. Each client has the same address and target as without it.
	ByTarget bool
	// Origins, if there are any, replace Source, FirstAddress and Targets. The clients are spread evenly over them.
	// Applications are spread over those of each address family, so each has one address of each.
	Origins []Origin
	Hosts   []Host
	// Pinned keeps producers and consumers at their target, such as a load balancer, if the cluster has only one
	// broker.
	Pinned bool
	// App, unless nil, makes each client an application with several connections. The cohort then needs Hosts or
	// Resolve.
	App *App
	// Lifetime is how long a client without App keeps a connection. It then closes it and connects again, regardless of
	// Reconnect. 0 means no limit.
	Lifetime time.Duration
	// Acks is "0", "1" or "all" for clients without App, and defaults to "1". With "0", a Produce request is counted
	// neither as a response nor as records.
	Acks string

	assignment assignment
}

// Target is a listener's address, and the host name that its certificate must have.
type Target struct {
	Name    string
	Address netip.AddrPort
}

// Population runs groups of clients that behave like applications: they reconnect, and follow the leader of their
// partition. It counts their events in one [Tally] per group. Unlike a fleet's other clients, any number of them may be
// busy at the same time, so none waits for another. It is safe for concurrent use.
type Population struct {
	fleet *Fleet
	seed  int64
	epoch time.Time // the epoch of the population's [health.Instant] values, earlier than any of them

	mu        sync.Mutex // guards the following fields, and the shared fields of cohorts and members
	cohorts   map[string]*cohortState
	countFrom time.Time // responses to requests that were sent before this time are not counted
	// successesFrom is like countFrom, except that the errors in earlier responses are still counted.
	successesFrom time.Time
	cpu           health.CPUWatch
	err           error
}

// cohortState holds the state of a [Cohort] that has been started.
type cohortState struct {
	Cohort
	prepared   *preparedGroup
	library    *library        // nil without App
	health     *health.Group   // nil without App
	ctx        context.Context // idle members have no goroutine that could hold the context
	cancel     context.CancelFunc
	running    sync.WaitGroup
	movedHosts sync.Map // the new addresses of moved hosts, by name: see [Population.Move]
	// targetGroups caches the result of groupFor for each Target.
	targetGroups sync.Map
	slots        chan struct{} // the semaphore for Parallel, or nil
	slotsKept    int           // how many slots a worker has taken from the one before it
	allLaunched  atomic.Bool   // every member has had its slot

	members   []*member // nil after [Population.Disconnect]
	closeMode How
	tally     *Tally
}

// connections yields the members that may have a connection: the clients with a single connection, or the peers of the
// applications. The caller holds the population's lock.
func (c *cohortState) connections() iter.Seq[*member] {
	return func(yield func(*member) bool) {
		for _, m := range c.members {
			if m.app == nil && !yield(m) {
				return
			}
			stopsAt := func(p *peer) bool { return !yield(&p.member) } // yields one peer
			if m.app != nil && slices.ContainsFunc(m.app.peers, stopsAt) {
				return
			}
		}
	}
}

// forgetAnswers makes each client need a new response. The caller holds the population's lock.
func (c *cohortState) forgetAnswers() {
	for _, m := range c.members {
		m.answered = false
	}
}

// NewPopulation returns a population without clients. It stops when the fleet is closed. The seed determines all
// jitter and draws.
func NewPopulation(f *Fleet, seed int64) *Population {
	return &Population{fleet: f, seed: seed, epoch: time.Now().Add(-time.Second), cohorts: map[string]*cohortState{}}
}

// instant converts t to a [health.Instant], the time since the population's epoch.
func (p *Population) instant(t time.Time) health.Instant { return t.Sub(p.epoch) }

// Connect starts the clients of the cohorts, and returns without waiting for them. It fails if a cohort is invalid, if
// the machine lacks the resources, or if a group of the same name is running. In the last case, the cohorts before that
// group have been started.
func (p *Population) Connect(cohorts ...Cohort) error {
	var plan Plan
	cohorts = slices.Clone(cohorts) // the loop modifies them
	libs := make([]*library, len(cohorts))
	for i := range cohorts {
		if c := &cohorts[i]; len(c.Targets) == 0 && c.Target.IsValid() {
			c.Targets = []Target{{Address: c.Target}}
		}
		var err error
		if libs[i], err = cohorts[i].applyApp(); err != nil {
			return fmt.Errorf("group %q: %w", cohorts[i].Name, err)
		}
		g := cohorts[i].Group
		if g.Target, err = cohorts[i].firstTarget(); err != nil {
			return fmt.Errorf("group %q: %w", g.Name, err)
		}
		g.Count = cohorts[i].assignment.count(g.Count)
		plan.Groups = append(plan.Groups, g)
	}
	if err := errors.Join(plan.Validate(), CheckCapacity(plan.Connections())); err != nil {
		return err
	}
	groups, err := prepareGroups(&plan)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for i, g := range groups {
		c := &cohortState{Cohort: cohorts[i], prepared: g, library: libs[i], closeMode: RST, tally: NewTally()}
		if earlier := p.cohorts[g.Name]; earlier != nil {
			if earlier.members != nil {
				return fmt.Errorf("group %q is already running", g.Name)
			}
			c.tally = earlier.tally
		}
		g.config.ClientSessionCache = p.fleet.sessions.cacheFor(&g.Group)
		g.acks = c.Acks
		p.cohorts[g.Name] = c
		p.start(c, now)
	}
	return nil
}

// start creates and launches the cohort's members. It also starts a goroutine that interrupts them when the cohort is
// stopped. The caller holds the population's lock.
func (p *Population) start(cohort *cohortState, now time.Time) {
	cohort.ctx, cohort.cancel = context.WithCancel(p.fleet.ctx)
	nameHash := fnv.New64a()
	_, _ = nameHash.Write([]byte(cohort.Name)) // writing to a hash never fails
	members := make([]*member, cohort.assignment.count(cohort.Count))
	routes := cohort.routes()
	cohort.members = members
	if cohort.library != nil {
		cohort.health = health.NewGroup(health.Spec{
			Epoch: p.epoch, Consumer: cohort.library.consumer, Every: cohort.Every, OverdueAfter: condition.Overdue,
		})
	}
	cohort.running.Add(len(members))
	for k := range members {
		turn := cohort.turn(k)
		clientNumber := cohort.clientInTurn(turn, len(routes[0][0].targets))
		memberRoute := cohort.routeOf(clientNumber, routes[0])
		m := &member{
			population: p, cohort: cohort, route: memberRoute, index: clientNumber, id: -1, waitingSince: now,
			state: waiting, targetIndex: clientNumber,
			nextTarget: memberRoute.targets[clientNumber%len(memberRoute.targets)],
		}
		if cohort.Rate > 0 {
			m.waitingSince = now.Add(time.Duration(float64(turn) / cohort.Rate * float64(time.Second)))
		}
		jitterSource := rand.NewPCG(uint64(p.seed), nameHash.Sum64()+uint64(clientNumber))
		m.backoff = backoff{Reconnect: &cohort.Reconnect, random: rand.New(jitterSource)} //nolint:gosec // the jitter must be repeatable from the seed
		m.due = m.waitingSince
		members[k] = m
		if cohort.library != nil {
			own := make([]*route, len(routes))
			for i, set := range routes {
				own[i] = cohort.routeOf(clientNumber, set)
			}
			attachApplication(m, own)
		}
	}
	p.launch(cohort)
	p.fleet.goroutines.Go(func() {
		<-cohort.ctx.Done()
		for _, m := range members {
			m.interrupt()
		}
		cohort.running.Wait()
	})
}

// Disconnect stops the clients of a group, and returns when their sockets are closed. It returns an error if the group
// is not running, or if the client side has failed (see [Population.Take]).
func (p *Population) Disconnect(name string, closeMode How) error {
	p.mu.Lock()
	c := p.cohorts[name]
	if c == nil || c.members == nil {
		p.mu.Unlock()
		return fmt.Errorf("group %q is not running", name)
	}
	c.closeMode = closeMode
	p.mu.Unlock()
	c.cancel()
	c.running.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	c.members = nil
	if c.health != nil {
		c.tally.AddHealth(c.health.Take(p.instant(time.Now())))
		c.health = nil
	}
	return p.err
}

// Doubt marks the current connections to matching targets as possibly dead ("in doubt"), so that they no longer count
// as connected. Call it when their broker has stopped, which the clients may not have noticed yet. A response to a
// later request shows that the connection leads to a running broker, and clears the doubt. If probe is set, clients
// without an [App] send such a request immediately, provided that their behaviour can send requests.
func (p *Population) Doubt(match func(Target) bool, probe bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, c := range p.cohorts {
		for _, m := range c.members {
			if m.app != nil {
				m.app.markInDoubt(match, now)
			}
			if m.client == nil || !match(m.target) {
				continue
			}
			m.doubtedAt = now
			if m.state == connected {
				m.state = waiting
				m.waitingSince = now
			}
			if probe {
				m.requestProbe()
			}
		}
	}
}

// Disturb records that a group's network path has changed. Its open connections may no longer work, so each counts as
// unconfirmed until it gets a response to a later request. It has no effect on a group that sends no requests.
func (p *Population) Disturb(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.cohorts[name]; c != nil && c.behaviour().isPeriodic() {
		now := time.Now()
		for _, m := range c.members {
			m.disturbedAt = now
		}
	}
}

// ForgetResponses discards the responses counted since the last [Population.Take], and those to requests that are now
// in flight.
func (p *Population) ForgetResponses() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.countFrom = time.Now()
	for _, c := range p.cohorts {
		c.tally.ForgetResponses()
		c.forgetAnswers()
		if c.health != nil {
			c.health.ForgetResponses(p.instant(p.countFrom))
		}
	}
}

// ForgetSuccesses is like [Population.ForgetResponses], but errors, throttle times and latencies still count. Use it
// after a change that may itself have caused errors or delays, such as the shutdown of a broker.
func (p *Population) ForgetSuccesses() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.successesFrom = time.Now()
	for _, c := range p.cohorts {
		c.tally.ForgetSuccesses()
		c.forgetAnswers()
		if c.health != nil {
			c.health.ForgetSuccesses(p.instant(p.successesFrom))
		}
	}
}

// ForgetWork discards the results by which applications count as working. Only a produce or fetch that begins after the
// call counts towards [Tally.Working].
func (p *Population) ForgetWork() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.cohorts {
		if c.health != nil {
			c.health.ForgetWork(p.instant(time.Now()))
		}
	}
}

// Take returns a tally for each group that has been started, with the events since the last call and the current state.
// An error means that the client side has failed, for example for lack of file descriptors, so the tallies are no
// evidence about the broker.
func (p *Population) Take() (map[string]*Tally, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	starvedTime := sync.OnceValue(func() time.Duration { return p.cpu.Take(p.instant(now), os.Getpid()) })
	tallies := map[string]*Tally{}
	for name, c := range p.cohorts {
		t := c.tally
		tallies[name] = t
		c.tally = NewTally()
		t.Started = true
		t.Requests = c.behaviour().isPeriodic()
		for _, m := range c.members {
			m.addStateToTally(t, now)
		}
		for m := range c.connections() {
			m.addConnectionToTally(t, now)
		}
		t.Health.Starved = starvedTime()
		if c.health != nil {
			t.AddHealth(c.health.Take(p.instant(time.Now())))
			t.Health.Unmodelled = cmp.Or(c.library.unmodelled, t.Health.Unmodelled)
		}
	}
	return tallies, p.err
}
