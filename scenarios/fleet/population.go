package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"iter"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/condition/health"
)

// Cohort is a group of a [Population].
type Cohort struct {
	// Group describes the clients. Its Target is not used.
	Group
	// Targets are the listeners to connect to. Clients are spread evenly over them, and try the next one after a failed attempt.
	Targets []Target
	// Resolve finds a partition's leader by its advertised address. If it is nil, Hosts does. Without either, clients stay at their target.
	Resolve func(host string, port uint16) (Target, bool) `json:"-"`
	// Rate is how many clients per second make their first attempt; 0: all at once.
	Rate      float64
	Reconnect Reconnect
	// Parallel is the most clients that are in their first attempt at one time, but at least one per worker process; 0: no limit.
	Parallel int
	// Origins, if there are any, replace Source, FirstAddress and Targets. The clients are spread evenly over them.
	Origins []Origin
	Hosts   []Host
	// Pinned keeps producers and consumers at their target, such as a load balancer, if the cluster has only one broker.
	Pinned bool
	// App, unless nil, makes each client an application with several connections. The cohort then needs Hosts or Resolve.
	App *App
	// Lifetime is how long a client without App keeps a connection. It then closes it and connects again, whatever Reconnect says; 0: no limit.
	Lifetime time.Duration
	// Acks is 0, 1 or all for clients without App; empty: 1. With 0 a Produce counts neither as a response nor as records.
	Acks string

	share share
}

// Target is a listener, and the name that its certificate must have.
type Target struct {
	Name    string
	Address netip.AddrPort
}

// Population is groups of clients that behave like applications: they reconnect, and follow the leader of their partition. It
// counts what they see by group. Unlike other clients of a fleet, any number of them may be busy at once, so none waits for another's
// turn. Safe for concurrent use.
type Population struct {
	fleet *Fleet
	seed  int64
	began time.Time // before all of its instants

	mu      sync.Mutex // guards what follows, and the shared fields of cohorts and members
	cohorts map[string]*cohort
	since   time.Time // responses to requests from before are not counted
	cpu     health.CPUWatch
	err     error
}

// cohort is a Cohort that has been connected.
type cohort struct {
	Cohort
	ready   *group
	library *library        // of App
	health  *health.Group   // of App
	life    context.Context //nolint:containedctx // its members have no goroutine to hold it
	stop    context.CancelFunc
	running sync.WaitGroup
	moved   sync.Map // the addresses of hosts, by name: see [Population.Move]

	members []*member // nil once it is disconnected
	how     How
	tally   *Tally
}

// connections yields the members that may have a connection: the clients, or the peers of the applications. The caller holds the
// population's lock.
func (c *cohort) connections() iter.Seq[*member] {
	return func(yield func(*member) bool) {
		for _, m := range c.members {
			if m.app == nil && !yield(m) {
				return
			}
			if m.app != nil && slices.ContainsFunc(m.app.peers, func(p *peer) bool { return !yield(&p.member) }) {
				return
			}
		}
	}
}

// NewPopulation returns a population without clients, which ends with the fleet. The seed decides all jitter.
func NewPopulation(f *Fleet, seed int64) *Population {
	return &Population{fleet: f, seed: seed, began: time.Now().Add(-time.Second), cohorts: map[string]*cohort{}}
}

func (p *Population) instant(t time.Time) health.Instant { return t.Sub(p.began) }

// Connect starts the clients of groups that are not running, and returns at once.
func (p *Population) Connect(cohorts ...Cohort) error {
	var plan Plan
	cohorts, models := slices.Clone(cohorts), make([]*library, len(cohorts))
	for i := range cohorts {
		var err error
		if models[i], err = cohorts[i].applyApp(); err != nil {
			return fmt.Errorf("group %q: %w", cohorts[i].Name, err)
		}
		g := cohorts[i].Group
		g.Target, g.Count = cohorts[i].firstTarget(), cohorts[i].share.part(g.Count)
		plan.Groups = append(plan.Groups, g)
	}
	if err := errors.Join(plan.Validate(), CheckCapacity(plan.Connections())); err != nil {
		return err
	}
	groups, err := makeReady(&plan)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for i, g := range groups {
		c := &cohort{Cohort: cohorts[i], ready: g, library: models[i], how: RST, tally: NewTally()}
		if earlier := p.cohorts[g.Name]; earlier != nil {
			if earlier.members != nil {
				return fmt.Errorf("group %q is already running", g.Name)
			}
			c.tally = earlier.tally
		}
		g.config.ClientSessionCache, g.acks = p.fleet.sessions.cache(&g.Group), c.Acks
		p.cohorts[g.Name] = c
		p.start(c, now)
	}
	return nil
}

func (p *Population) start(c *cohort, now time.Time) {
	c.life, c.stop = context.WithCancel(p.fleet.life)
	name := fnv.New64a()
	_, _ = name.Write([]byte(c.Name)) // a hash never fails
	members, routes := make([]*member, c.share.part(c.Count)), c.routes()
	c.members = members
	if c.library != nil {
		c.health = health.NewGroup(health.Spec{Epoch: p.began, Consumer: c.library.consumer, Every: c.Every, Patience: condition.Overdue})
	}
	c.running.Add(len(members))
	for k := range members {
		i := c.share.number(k)
		r := &routes[i*len(routes)/c.Count]
		m := &member{population: p, cohort: c, route: r, index: i, id: -1, since: now, state: waiting, turn: i, next: r.targets[i%len(r.targets)]}
		if c.Rate > 0 {
			m.since = now.Add(time.Duration(float64(i) / c.Rate * float64(time.Second)))
		}
		m.backoff = backoff{Reconnect: &c.Reconnect, random: rand.New(rand.NewPCG(uint64(p.seed), name.Sum64()+uint64(i)))} //nolint:gosec // repeatable on purpose
		members[k], m.due = m, m.since
		if c.library != nil {
			newApplication(m)
		}
		m.timer = time.AfterFunc(math.MaxInt64, m.wake) // it must be assigned before it fires
	}
	p.launch(c)
	p.fleet.done.Go(func() {
		<-c.life.Done()
		for _, m := range members {
			m.interrupt()
		}
		c.running.Wait()
	})
}

// Disconnect ends the clients of a group, and returns when their sockets are closed.
func (p *Population) Disconnect(name string, how How) error {
	p.mu.Lock()
	c := p.cohorts[name]
	if c == nil || c.members == nil {
		p.mu.Unlock()
		return fmt.Errorf("group %q is not running", name)
	}
	c.how = how
	p.mu.Unlock()
	c.stop()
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

// Doubt stops counting the current connections to matching targets as connected, because their broker has ended and their clients
// may not have noticed yet. With probe, each sends a request: a response shows that it leads to another broker, and ends the doubt.
func (p *Population) Doubt(match func(Target) bool, probe bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, c := range p.cohorts {
		for _, m := range c.members {
			if m.app != nil {
				m.app.doubt(match, now)
			}
			if m.client == nil || !match(m.target) {
				continue
			}
			if m.doubted = now; m.state == connected {
				m.state, m.since = waiting, now
			}
			if probe {
				m.requestProbe()
			}
		}
	}
}

// Disturb records that a group's network path has changed. Its open connections may no longer work, so each counts as unconfirmed
// until it gets a response to a later request. It has no effect on a group that sends no requests.
func (p *Population) Disturb(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.cohorts[name]; c != nil && c.behaviour().repeats() {
		now := time.Now()
		for _, m := range c.members {
			m.disturbed = now
		}
	}
}

// ForgetResponses discards the responses since the last [Population.Take], and those to requests that are under way.
func (p *Population) ForgetResponses() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since = time.Now()
	for _, c := range p.cohorts {
		c.tally.ForgetResponses()
		if c.health != nil {
			c.health.ForgetResponses(p.instant(p.since))
		}
	}
}

// ForgetWork makes each application show again that it works: only a produce or fetch that begins later counts in [Tally.Working].
func (p *Population) ForgetWork() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.cohorts {
		if c.health != nil {
			c.health.ForgetWork(p.instant(time.Now()))
		}
	}
}

// Take returns, for each group that has been connected, the events since the last call and the current state. An error means that
// this side has failed, for example for lack of file descriptors, so the tallies say nothing about the broker.
func (p *Population) Take() (map[string]*Tally, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	starved := sync.OnceValue(func() time.Duration { return p.cpu.Take(p.instant(now), os.Getpid()) })
	all := map[string]*Tally{}
	for name, c := range p.cohorts {
		t := c.tally
		all[name], c.tally = t, NewTally()
		t.Started, t.Requests = true, c.behaviour().repeats()
		for _, m := range c.members {
			m.addState(t, now)
		}
		for m := range c.connections() {
			m.addConnection(t, now)
		}
		if c.health != nil {
			t.AddHealth(c.health.Take(p.instant(time.Now())))
			t.Health.Starved = starved()
			t.Health.Unmodelled = cmp.Or(c.library.unmodelled, t.Health.Unmodelled)
		}
	}
	return all, p.err
}
