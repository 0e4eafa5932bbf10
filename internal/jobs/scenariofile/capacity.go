package scenariofile

import (
	"fmt"
	"slices"
	"sort" //nolint:depguard // slices cannot search a range of numbers

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	// brokerFiles is what a broker has open besides connections.
	brokerFiles = 100
	// observerFiles is what the runner opens for each broker, mostly eBPF programs and maps.
	observerFiles = 32
	// workerFiles is what the runner opens for each worker: its pipes and its process.
	workerFiles = 4
	// workerExtra allows for what a worker has open beyond what the runner has when it plans.
	workerExtra = 8
	// maxWorkers is the most worker processes that a run starts.
	maxWorkers = 256
	// maxBrokers is the highest value of the key brokers.
	maxBrokers = 100
)

// demand is the clients that run after a step. An application counts as one client for each of its connections.
type demand struct {
	total      int
	handshakes int               // the most that the step has under way at one time
	records    int64             // the bytes of one record of each producer, without those of real libraries
	byBroker   map[string]int    // without the clients of exec nodes, whose brokers are not known
	direct     []int             // the same clients by group
	everywhere int               // the connections of applications that each broker may get, however many brokers there are
	largest    *topology.Clients // of the groups that the step connects
}

// demands returns the demand after each step that connects clients.
func (s *Scenario) demands() []demand {
	var all []demand
	for _, step := range s.plan.Connects() {
		d := demand{byBroker: map[string]int{}, largest: s.plan.Group(step.Names[0])}
		for _, name := range step.Names {
			c := s.plan.Group(name)
			d.handshakes += mostHandshakes(c)
			if c.Count > d.largest.Count {
				d.largest = c
			}
		}
		for k := range s.lab.Scenario.Clients {
			if c := &s.lab.Scenario.Clients[k]; step.After.Group(c.Name).Running {
				d.add(c, s.lab)
			}
		}
		all = append(all, d)
	}
	return all
}

// mostHandshakes returns how many clients of a group are in their first TLS handshake at one time. With a rate, it
// assumes that a handshake takes at most a second.
func mostHandshakes(c *topology.Clients) int {
	if !fleet.Protocol(c.Protocol).TLS() {
		return 0
	}
	most := c.Count
	if c.Parallel > 0 {
		most = min(most, c.Parallel)
	}
	if c.Rate > 0 {
		most = min(most, int(c.Rate)+1)
	}
	return most
}

func (d *demand) add(c *topology.Clients, lab *topology.Lab) {
	isReal := c.App != nil && c.App.Real
	if c.Behaviour == string(fleet.Produce) && !isReal {
		d.records += int64(c.Count) * int64(c.RecordSize)
	}
	if c.App != nil {
		d.addApplications(c, lab)
		return
	}
	d.total += c.Count
	direct := 0
	for i, to := range c.To {
		if lab.NodeNamed(to.Node).Kind != topology.Exec {
			d.byBroker[to.Node] += plan.DivideUp(c.Count-i, len(c.To)) // clients take the targets in turn
			direct += plan.DivideUp(c.Count-i, len(c.To))
		}
	}
	d.direct = append(d.direct, direct)
}

// addApplications assumes that every broker leads a partition, and that any broker may be the coordinator. The connections of real
// libraries are in processes of their own.
func (d *demand) addApplications(c *topology.Clients, lab *topology.Lab) {
	brokers := lab.ClientBrokers()
	all, toOne := plan.ModelOf(c).Connections(c.Count, len(brokers))
	if !c.App.Real {
		d.total += all
	}
	for _, name := range brokers {
		d.byBroker[name] += toOne
	}
	d.everywhere += toOne
}

// checkCapacity works out the worker processes, and refuses more clients at one time than this machine or the brokers can hold.
func (s *Scenario) checkCapacity() error {
	limits, err := machine.ReadLimits()
	if err != nil {
		return err
	}
	free, err := fleet.FreeDescriptors()
	if err != nil {
		return err
	}
	if err := s.fit(int(limits.Descriptors), int(free)); err != nil {
		return err
	}
	return s.checkMemory(limits)
}

// fit counts the workers for a descriptor limit that every process inherits, of which this one has free left for clients.
func (s *Scenario) fit(limit, free int) error {
	room := s.workerRoom(free)
	for _, d := range s.demands() {
		if d.total > free { // a smaller scenario may fill a broker's last descriptors, as it always could
			if err := s.checkBrokers(&d, limit, free); err != nil {
				return err
			}
		}
		switch {
		case d.total <= room-observerFiles*len(s.lab.ClientBrokers()): // the runner holds them itself
		case d.total <= free && room*maxWorkers < d.total: // it may still, and workers would not help
		case room*maxWorkers < d.total:
			return fmt.Errorf("%s: %d clients need more than %d worker processes, because the descriptor limit of %d leaves room for %d in each: "+
				"use fewer clients, or raise the limit: ulimit -n %d", d.largest.At, d.total, maxWorkers, limit, max(room, 0), s.enoughLimit(limit, free))
		case plan.DivideUp(d.total, room) > s.workers:
			s.workers = plan.DivideUp(d.total, room)
			s.whyWorkers = fmt.Sprintf("worker processes: %d, for up to %d clients; the descriptor limit of %d leaves room for %d in each",
				s.workers, d.total, limit, room)
		}
	}
	return nil
}

// workerRoom returns how many clients a process with free descriptors can hold. It holds one descriptor for each subnet, and may get
// one client more than its share of each group.
func (s *Scenario) workerRoom(free int) int {
	room := free - workerExtra - len(s.plan.File.Subnets)
	for i := range s.lab.Scenario.Clients {
		one := 1
		if app := plan.ModelOf(&s.lab.Scenario.Clients[i]); app != nil {
			one, _ = app.Connections(1, len(s.lab.ClientBrokers()))
		}
		room -= one
	}
	return room
}

// brokerRoom returns how many clients a broker can hold under a descriptor limit.
func brokerRoom(limit int) int {
	return max(limit-serverconfig.DescriptorReserve(limit)-brokerFiles, 1)
}

// limitFor returns the lowest descriptor limit under which a broker can hold n clients.
func limitFor(n int) int {
	limit := n
	for brokerRoom(limit) < n {
		limit += n - brokerRoom(limit)
	}
	return limit
}

// fullest returns the broker with the most clients above room, or "".
func (s *Scenario) fullest(d *demand, room int) (fullest string) {
	for _, name := range s.lab.ClientBrokers() {
		if d.byBroker[name] > max(room, d.byBroker[fullest]) && !s.plan.MayLimitClients(name, room) && s.lab.NodeNamed(name).OpenFiles == 0 {
			fullest = name
		}
	}
	return fullest
}

// checkBrokers refuses a demand that would run the fullest broker out of descriptors. Its advice holds for every step.
func (s *Scenario) checkBrokers(d *demand, limit, free int) error {
	room := brokerRoom(limit)
	fullest := s.fullest(d, room)
	if fullest == "" {
		return nil
	}
	remedy := "Raise"
	switch need := s.enoughBrokers(limit, free); {
	case need > len(s.lab.ClientBrokers()):
		remedy = fmt.Sprintf("Spread the clients evenly over at least %d brokers (brokers: %[1]d),\n  or raise", need)
	case need > 0:
		remedy = fmt.Sprintf("Spread the clients evenly over at least %d brokers,\n  or raise", need)
	}
	return fmt.Errorf("%s: %d clients need more file descriptors than the brokers have.\n"+
		"  %s would get %d clients, and the limit of %d per process leaves it room for %d.\n"+
		"  %s the limit: ulimit -n %d",
		d.largest.At, d.total, fullest, d.byBroker[fullest], limit, room, remedy, s.enoughLimit(limit, free))
}

// clientsFit reports whether the runner has descriptors for a demand's workers, and for watching so many brokers.
func (s *Scenario) clientsFit(d *demand, free, brokers int) bool {
	room := s.workerRoom(free)
	if room <= 0 {
		return false
	}
	workers := plan.DivideUp(d.total, room)
	return workers <= maxWorkers && workers*workerFiles+brokers*observerFiles <= room
}

// enoughBrokers returns the fewest brokers with which every step fits under the limit, or 0 if no number does.
func (s *Scenario) enoughBrokers(limit, free int) int {
	demands := s.demands()
	for n := 2; n <= maxBrokers; n++ {
		if !slices.ContainsFunc(demands, func(d demand) bool {
			first := d.everywhere // each group begins with the first broker
			for _, count := range d.direct {
				first += plan.DivideUp(count, n)
			}
			return first > brokerRoom(limit) || !s.clientsFit(&d, free, max(n, len(s.lab.ClientBrokers())))
		}) {
			return n
		}
	}
	return 0
}

// enoughLimit returns the lowest descriptor limit above the present one under which every step fits.
func (s *Scenario) enoughLimit(limit, free int) int {
	demands := s.demands()
	return limit + sort.Search(machine.Unlimited-limit, func(more int) bool {
		return !slices.ContainsFunc(demands, func(d demand) bool {
			return s.fullest(&d, brokerRoom(limit+more)) != "" || !s.clientsFit(&d, free+more, len(s.lab.ClientBrokers()))
		})
	})
}
