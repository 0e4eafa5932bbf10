package realapp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/bpf/source"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Group manages the processes of a client group, from [Launch] until [Group.Stop]. Its methods must be called one at a
// time.
type Group struct {
	// Library is the name and release of the library, once [Group.Ready] has returned.
	Library string

	spec    *Spec
	dir     string // the directory with its program and certificates
	parts   []*part
	stop    context.CancelFunc // stops the goroutine that starts the applications
	running sync.WaitGroup
	stopped bool
	tally   *fleet.Tally // the initial counts for the next Take

	health     *health.Group
	partitions int
	brokers    map[string]string // the names of the cluster's brokers, by node.id

	mu  sync.Mutex // guards err
	err error
}

// application is one thread of a process.
type application struct {
	*health.App
	started atomic.Bool
}

// part holds the applications that come from one subnet, and their process.
type part struct {
	*process
	group   *Group
	first   int // the index of its first application in the group
	servers []string
	apps    []application
	kernel  *source.Clients // set before the process starts
	pid     atomic.Int64    // 0 until the process has started
	cpu     health.CPUWatch

	ipv4Attempts, ipv6Attempts int // that have already been added to a tally
}

// now reads CLOCK_MONOTONIC, which the programs share with this process.
func now() health.Instant {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // this clock always exists
	return health.Instant(t.Nano())
}

func newGroup(s *Spec) *Group {
	g := &Group{spec: s, stop: func() {}, tally: fleet.NewTally(), partitions: Partitions(s.Lab, s.Topic), brokers: map[string]string{}}
	g.health = health.NewGroup(health.Spec{
		Epoch:    time.Now().Add(-now()),
		Consumer: s.App.Consumer(), Every: s.Every, OverdueAfter: s.overdueAfter(), FetchWait: s.fetchWait(), Owners: s.Owners, Heartbeat: s.Heartbeat(),
	})
	for _, name := range s.Lab.ClientBrokers() {
		if n := s.Lab.NodeNamed(name); n.ClusterName() == s.Lab.NodeNamed(s.Broker).ClusterName() {
			g.brokers[n.Config["node.id"]] = name
		}
	}
	return g
}

// Launch starts the group's processes, without applications. model is the group as a fleet would run it.
func Launch(ctx context.Context, lab *netlab.Lab, s *Spec, model *fleet.Cohort) (*Group, error) {
	dir, err := os.MkdirTemp(lab.Folder(), "app-")
	if err != nil {
		return nil, err
	}
	args, err := s.command(ctx, dir)
	if err != nil {
		return nil, err
	}
	config, err := s.configWith(&model.Group, dir)
	if err != nil {
		return nil, err
	}
	g := newGroup(s)
	g.dir = dir
	for _, subnet := range subnetsOf(s.Clients, model.Origins) {
		p := g.newPart(subnet.first, len(subnet.addresses), s.To)
		p.process, err = s.startProcess(ctx, config, p, func(ctx context.Context, c netlab.Command) error {
			c.Args = args
			c.Env = []string{"RESOLV_MULTI=on"} // or glibc may return only a name's first line of /etc/hosts
			if !s.Families().Both() {
				c.Family = s.From.Addr()
			}
			c.Started = func(process *os.Process) { p.pid.Store(int64(process.Pid)) }
			c.Cgroup = func(dir string) (failed error) {
				p.kernel, failed = source.Attach(dir, subnet.addresses)
				return failed
			}
			return lab.Exec(ctx, subnet.name, c)
		})
		if err != nil {
			return nil, errors.Join(err, g.Stop())
		}
		g.parts = append(g.parts, p)
	}
	return g, nil
}

// subnetApps are the applications of a group in one subnet.
type subnetApps struct {
	name      string
	first     int // the index of the first one in the group
	addresses []source.Addresses
}

// subnetsOf returns the subnets in which a group has applications. modelled has the addresses of each of its origins.
func subnetsOf(c *topology.Clients, modelled []fleet.Origin) []subnetApps {
	addresses := make([]source.Addresses, c.Count)
	names := make([]string, c.Count)
	for i, o := range c.Origins() {
		for k := range o.Count {
			address := fleet.Nth(o.From, modelled[i].FirstAddress+k)
			if listed := modelled[i].Addresses; len(listed) > 0 {
				address = listed[k%len(listed)]
			}
			if own := &addresses[o.First+k]; address.Is6() {
				own.IPv6 = address
			} else {
				own.IPv4 = address
			}
			names[o.First+k] = o.Subnet
		}
	}
	var subnets []subnetApps
	for i, name := range names {
		if i == 0 || name != names[i-1] {
			subnets = append(subnets, subnetApps{name: name, first: i})
		}
		last := &subnets[len(subnets)-1]
		last.addresses = append(last.addresses, addresses[i])
	}
	return subnets
}

func (g *Group) newPart(first, count int, to []topology.Endpoint) *part {
	p := &part{group: g, first: first, apps: make([]application, count)}
	for _, e := range to {
		p.servers = append(p.servers, net.JoinHostPort(e.Node, strconv.Itoa(int(e.Address.Port()))))
	}
	for i := range p.apps {
		p.apps[i].App = g.health.Add(first + i)
		p.apps[i].SetPartitions(g.partitions)
		for partition := range g.partitions {
			if len(g.brokers) == 1 { // whatever the library reports
				p.apps[i].Route(now(), partition, g.spec.Broker)
			}
		}
	}
	return p
}

// Ready waits until the processes have loaded the library, and it has accepted the configs.
func (g *Group) Ready(ctx context.Context) (err error) {
	for _, p := range g.parts {
		if g.Library, err = p.ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Start starts the applications at the group's rate, and returns at once. They outlive ctx, and keep the credentials of login.
func (g *Group) Start(ctx context.Context, login *fleet.Group) error {
	s, began := g.spec, time.Now()
	config, err := s.configWith(login, g.dir)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	g.stop = stop
	for _, p := range g.parts {
		p.configure(config)
		g.running.Go(func() {
			for k := range p.apps {
				index, due := p.first+k, began
				if s.Rate > 0 {
					due = began.Add(time.Duration(float64(index) / s.Rate * float64(time.Second)))
				}
				select {
				case <-time.After(time.Until(due)):
				case <-ctx.Done():
					return
				}
				p.apps[k].started.Store(true)
				p.send("start", k, index, int64(s.Every)/int64(s.Count)*int64(index), strings.Join(p.servers, ","))
			}
		})
	}
	return nil
}

// Stop ends the processes, and returns when their sockets are closed. The next Take has their last events. It may be called twice.
func (g *Group) Stop() error {
	if g.stopped {
		return nil
	}
	g.stop()
	var problems []error
	for _, p := range g.parts {
		problems = append(problems, p.check())
		p.close()
	}
	g.running.Wait()
	for _, p := range g.parts {
		for i := range p.apps {
			p.apps[i].Stop(now())
		}
		if p.kernel != nil {
			_, err := p.count(g.tally)
			problems = append(problems, err, p.kernel.Close())
		}
	}
	g.stopped, g.parts = true, nil
	return errors.Join(problems...)
}

// ForgetResponses is [fleet.Population.ForgetResponses].
func (g *Group) ForgetResponses() { g.health.ForgetResponses(now()) }

// ForgetSuccesses is [fleet.Population.ForgetSuccesses].
func (g *Group) ForgetSuccesses() { g.health.ForgetSuccesses(now()) }

// ForgetWork is [fleet.Population.ForgetWork].
func (g *Group) ForgetWork() { g.health.ForgetWork(now()) }

// Take returns the events since the last call and the current state. After an error, such as a process that has died, the tally
// says nothing about the brokers.
func (g *Group) Take() (*fleet.Tally, error) {
	g.mu.Lock()
	problems := []error{g.err}
	g.mu.Unlock()
	t := g.tally
	g.tally = fleet.NewTally()
	t.Started = true
	t.Requests = true
	t.AddHealth(g.health.Take(now()))
	if wait := g.spec.fetchWait(); wait > usualFetchWait {
		t.Health.Unseen = wait
		t.Health.UnseenWhy = fmt.Sprintf("a fetch may be held for %v, which hides a shorter outage: shorten the fetch wait", wait)
	}
	for _, p := range g.parts {
		counts, err := p.count(t)
		problems = append(problems, p.check(), err)
		t.Health.Starved = max(t.Health.Starved, p.cpu.Take(now(), int(p.pid.Load())))
		for i, count := range counts {
			a := &p.apps[i]
			open := count.IPv4.Open + count.IPv6.Open
			t.Open += open
			t.Health.Connected.AddAll(cidr.Families{IPv4: count.IPv4.Open > 0, IPv6: count.IPv6.Open > 0})
			switch {
			case !a.started.Load():
				t.NotDue++
			case open > 0 || a.Works(now()):
				t.Connected++
			default:
				t.Waiting++
			}
		}
	}
	return t, errors.Join(problems...)
}

// count returns the kernel's count for each application, and adds the new attempts to t.
func (p *part) count(t *fleet.Tally) ([]source.Counts, error) {
	counts, err := p.kernel.Counts()
	if err != nil {
		return nil, err
	}
	var ipv4, ipv6 int
	for _, c := range counts {
		ipv4 += c.IPv4.Attempts
		ipv6 += c.IPv6.Attempts
	}
	if added := ipv4 + ipv6 - p.ipv4Attempts - p.ipv6Attempts; added > 0 {
		t.Counts[fleet.CountAttempts] += added
	}
	t.Health.Dialled.AddAll(cidr.Families{IPv4: ipv4 > p.ipv4Attempts, IPv6: ipv6 > p.ipv6Attempts})
	p.ipv4Attempts, p.ipv6Attempts = ipv4, ipv6
	return counts, nil
}

// check returns an error if the process has ended.
func (p *part) check() error {
	select {
	case <-p.ended:
		return p.died()
	default:
		return nil
	}
}

// join gives an application's thread its address, and lets it go on.
func (p *part) join(app, thread int) {
	err := p.kernel.Join(app, thread)
	if err == nil {
		p.send("joined", app)
		return
	}
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	if !errors.Is(err, unix.ESRCH) && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ENODEV) { // the process is ending
		p.group.err = fmt.Errorf("group %s: give an application its source address: %w", p.spec.Name, err)
	}
}
