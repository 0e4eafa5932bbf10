package fleet

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// WorkerPopulation is a [Population] in worker processes, and its methods are those of a Population. Each worker runs every n-th
// client of each cohort. A method without an error result leaves a lost worker to the next [WorkerPopulation.Take].
// Not safe for concurrent use.
type WorkerPopulation struct {
	workers *Workers
	seed    int64
	next    int             // the worker that gets the next cohort's first client
	names   map[string]bool // of all targets and hosts
	err     error           // of a method that could not return it
}

// NewWorkerPopulation returns a population without clients, which ends with the workers. The seed decides all jitter.
func NewWorkerPopulation(w *Workers, seed int64) *WorkerPopulation {
	return &WorkerPopulation{workers: w, seed: seed, names: map[string]bool{}}
}

// populationCall is a call of a method of a worker's population.
type populationCall struct {
	Method  string   `json:"method"`
	Seed    int64    `json:"seed,omitempty"`
	Cohorts []Cohort `json:"cohorts,omitempty"`
	Shares  []share  `json:"shares,omitempty"` // one for each cohort
	Group   string   `json:"group,omitempty"`
	How     How      `json:"how,omitempty"`
	Targets []string `json:"targets,omitempty"`
	Probe   bool     `json:"probe,omitempty"`
	Host    Host     `json:"host,omitzero"`
	Renewed Group    `json:"renewed,omitzero"`
}

// The values of populationCall.Method.
const (
	callConnect     = "connect"
	callDisconnect  = "disconnect"
	callRenew       = "renew"
	callMove        = "move"
	callDoubt       = "doubt"
	callDisturb     = "disturb"
	callForget      = "forget"
	callForgetWork  = "forget-work"
	callTake        = "take"
	callConnections = "connections"
)

const opPopulation = "population"

func (p *WorkerPopulation) call(c *populationCall) ([]answer, error) {
	return p.workers.each(func(int) command { return command{Op: opPopulation, Population: c} })
}

// tell is call for a method without results.
func (p *WorkerPopulation) tell(c *populationCall) {
	if _, err := p.call(c); p.err == nil {
		p.err = err
	}
}

// Connect starts the clients of groups that are not running. Each cohort needs Origins with From, and its Resolve is not used.
func (p *WorkerPopulation) Connect(cohorts ...Cohort) error {
	n := len(p.workers.workers)
	shares := make([][]share, n)
	for i := range cohorts {
		c := &cohorts[i]
		if len(c.Origins) == 0 || slices.ContainsFunc(c.Origins, func(o Origin) bool { return o.From == nil }) {
			return fmt.Errorf("group %q does not describe its origins to worker processes", c.Name)
		}
		for k, w := range p.workers.workers {
			s := share{First: (k - p.next + n) % n, Of: n}
			shares[k], w.clients = append(shares[k], s), w.clients+s.part(c.Count)
		}
		p.next = (p.next + c.Count) % n
		for _, t := range c.Origins[0].Targets {
			p.names[t.Name] = true
		}
		for _, h := range c.Hosts {
			p.names[h.Name] = true
		}
	}
	_, err := p.workers.each(func(k int) command {
		return command{Op: opPopulation, Population: &populationCall{Method: callConnect, Seed: p.seed, Cohorts: cohorts, Shares: shares[k]}}
	})
	return err
}

// Disconnect is [Population.Disconnect].
func (p *WorkerPopulation) Disconnect(name string, how How) error {
	_, err := p.call(&populationCall{Method: callDisconnect, Group: name, How: how})
	return err
}

// Renew is [Population.Renew].
func (p *WorkerPopulation) Renew(g Group) error {
	_, err := p.call(&populationCall{Method: callRenew, Renewed: g})
	return err
}

// Move is [Population.Move].
func (p *WorkerPopulation) Move(host Host) { p.tell(&populationCall{Method: callMove, Host: host}) }

// Doubt is [Population.Doubt], but match gets only the name of a target.
func (p *WorkerPopulation) Doubt(match func(Target) bool, probe bool) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.names)), func(name string) bool { return !match(Target{Name: name}) })
	p.tell(&populationCall{Method: callDoubt, Targets: names, Probe: probe})
}

// Disturb is [Population.Disturb].
func (p *WorkerPopulation) Disturb(name string) {
	p.tell(&populationCall{Method: callDisturb, Group: name})
}

// ForgetResponses is [Population.ForgetResponses].
func (p *WorkerPopulation) ForgetResponses() { p.tell(&populationCall{Method: callForget}) }

// ForgetWork is [Population.ForgetWork].
func (p *WorkerPopulation) ForgetWork() { p.tell(&populationCall{Method: callForgetWork}) }

// Take is [Population.Take], summed over the workers.
func (p *WorkerPopulation) Take() (map[string]*Tally, error) {
	answers, err := p.call(&populationCall{Method: callTake})
	all := map[string]*Tally{}
	for i := range answers {
		for name, t := range answers[i].Tallies {
			if all[name] == nil {
				all[name] = NewTally()
			}
			all[name].Add(t)
		}
	}
	if err == nil {
		err = p.err
	}
	return all, err
}

// Connections is [Population.Connections] of all workers.
func (p *WorkerPopulation) Connections() ([]Connection, error) {
	answers, err := p.call(&populationCall{Method: callConnections})
	var all []Connection
	for i := range answers {
		all = append(all, answers[i].Connections...)
	}
	return all, err
}

// callPopulation is the worker's side of a [WorkerPopulation].
func (s *server) callPopulation(c *populationCall, a *answer) error {
	if c == nil {
		return errors.New("no method to call")
	}
	if c.Method == callConnect {
		return s.connect(c)
	}
	p := s.population
	if p == nil {
		p = NewPopulation(nil, 0) // no group has been connected
	}
	var err error
	switch c.Method {
	case callDisconnect:
		err = p.Disconnect(c.Group, c.How)
	case callRenew:
		err = p.Renew(c.Renewed)
	case callMove:
		p.Move(c.Host)
	case callDoubt:
		p.Doubt(func(t Target) bool { return slices.Contains(c.Targets, t.Name) }, c.Probe)
	case callDisturb:
		p.Disturb(c.Group)
	case callForget:
		p.ForgetResponses()
	case callForgetWork:
		p.ForgetWork()
	case callTake:
		a.Tallies, err = p.Take()
	case callConnections:
		a.Connections, err = p.Connections()
	default:
		err = fmt.Errorf("unknown method %q", c.Method)
	}
	return err
}

// connect starts this worker's share of the cohorts.
func (s *server) connect(call *populationCall) error {
	if len(call.Shares) != len(call.Cohorts) {
		return fmt.Errorf("%d shares for %d groups", len(call.Shares), len(call.Cohorts))
	}
	var err error
	for i := range call.Cohorts {
		c := &call.Cohorts[i]
		c.share = call.Shares[i]
		for k := range c.Origins {
			o := &c.Origins[k]
			if o.From == nil {
				return fmt.Errorf("group %q has an origin without a source", c.Name)
			}
			if o.Source, err = s.resolve(*o.From); err != nil {
				return fmt.Errorf("group %q: %w", c.Name, err)
			}
		}
	}
	if s.fleet == nil {
		if s.fleet, err = New(0); err != nil {
			return err
		}
	}
	if s.population == nil {
		s.population = NewPopulation(s.fleet, call.Seed)
	}
	return s.population.Connect(call.Cohorts...)
}
