package fleet

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// WorkerPopulation runs a [Population] in worker processes, and has the same methods. With n workers, each runs an
// n-th of the clients of each cohort. If a method has no error result, the next [WorkerPopulation.Take] returns its error. It
// is not safe for concurrent use.
type WorkerPopulation struct {
	workers    *Workers
	seed       int64
	nextWorker int               // the worker that gets the next cohort's first client
	names      map[string]bool   // the names of the cohorts' targets and hosts, which Doubt matches against
	stopRelay  map[string]func() // by cohort: see [WorkerPopulation.startRelay]
	err        error             // the first error of a method that has no error result
}

// NewWorkerPopulation returns a population without clients. It stops when the workers exit. The seed determines all
// jitter.
func NewWorkerPopulation(w *Workers, seed int64) *WorkerPopulation {
	return &WorkerPopulation{workers: w, seed: seed, names: map[string]bool{}, stopRelay: map[string]func(){}}
}

// populationCall names a method of a worker's population, and holds its arguments.
type populationCall struct {
	Method  string       `json:"method"`
	Seed    int64        `json:"seed,omitempty"`
	Cohorts []Cohort     `json:"cohorts,omitempty"`
	Shares  []assignment `json:"shares,omitempty"` // the worker's assignment for each cohort
	Group   string       `json:"group,omitempty"`
	How     How          `json:"how,omitempty"`
	Targets []string     `json:"targets,omitempty"`
	Probe   bool         `json:"probe,omitempty"`
	Host    Host         `json:"host,omitzero"`
	Slots   int          `json:"slots,omitempty"`
	Renewed Group        `json:"renewed,omitzero"`
}

// The values of populationCall.Method.
const (
	callConnect         = "connect"
	callDisconnect      = "disconnect"
	callRenew           = "renew"
	callMove            = "move"
	callDoubt           = "doubt"
	callDisturb         = "disturb"
	callForget          = "forget"
	callForgetSuccesses = "forget-successes"
	callForgetWork      = "forget-work"
	callTake            = "take"
	callConnections     = "connections"
	callPassSlots       = "pass-slots"
)

const opPopulation = "population"

// call sends a method call to all workers, and returns their responses.
func (p *WorkerPopulation) call(c *populationCall) ([]workerResponse, error) {
	return p.workers.broadcast(func(int) command { return command{Op: opPopulation, Population: c} })
}

// callDeferringError calls a method that has no results, and keeps the first error for Take.
func (p *WorkerPopulation) callDeferringError(c *populationCall) {
	if _, err := p.call(c); p.err == nil {
		p.err = err
	}
}

// Connect starts the clients of the cohorts, which must not be running. Each cohort needs Origins, each with
// [Origin.From] set. [Cohort.Resolve] is not used, because it cannot be sent to a worker.
func (p *WorkerPopulation) Connect(cohorts ...Cohort) error {
	workerCount := len(p.workers.workers)
	assignments := make([][]assignment, workerCount)
	for i := range cohorts {
		c := &cohorts[i]
		if len(c.Origins) == 0 || slices.ContainsFunc(c.Origins, func(o Origin) bool { return o.From == nil }) {
			return fmt.Errorf("group %q does not describe its origins to worker processes", c.Name)
		}
		earlier := 0
		for k, w := range p.workers.workers {
			firstClient := (k - p.nextWorker + workerCount) % workerCount // nextWorker gets client 0
			assigned := assignment{First: firstClient, Of: workerCount, Earlier: earlier}
			earlier += assigned.count(c.Count)
			assignments[k] = append(assignments[k], assigned)
			w.exchange.Lock()
			w.clients += assigned.count(c.Count)
			w.exchange.Unlock()
		}
		p.nextWorker = (p.nextWorker + c.Count) % workerCount
		for _, o := range c.Origins {
			for _, t := range o.Targets {
				p.names[t.Name] = true
			}
		}
		for _, h := range c.Hosts {
			p.names[h.Name] = true
		}
	}
	_, err := p.workers.broadcast(func(k int) command {
		return command{
			Op:         opPopulation,
			Population: &populationCall{Method: callConnect, Seed: p.seed, Cohorts: cohorts, Shares: assignments[k]},
		}
	})
	if err != nil {
		return err
	}
	for i := range cohorts {
		p.startRelay(&cohorts[i])
	}
	return nil
}

// Disconnect calls [Population.Disconnect] in every worker.
func (p *WorkerPopulation) Disconnect(name string, closeMode How) error {
	if stop := p.stopRelay[name]; stop != nil {
		stop()
	}
	_, err := p.call(&populationCall{Method: callDisconnect, Group: name, How: closeMode})
	return err
}

// Renew calls [Population.Renew] in every worker.
func (p *WorkerPopulation) Renew(g Group) error {
	_, err := p.call(&populationCall{Method: callRenew, Renewed: g})
	return err
}

// Move calls [Population.Move] in every worker.
func (p *WorkerPopulation) Move(host Host) {
	p.callDeferringError(&populationCall{Method: callMove, Host: host})
}

// Doubt calls [Population.Doubt] in every worker. The match function runs in this process, and the targets that it gets
// have only a name.
func (p *WorkerPopulation) Doubt(match func(Target) bool, probe bool) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.names)), func(name string) bool {
		return !match(Target{Name: name})
	})
	p.callDeferringError(&populationCall{Method: callDoubt, Targets: names, Probe: probe})
}

// Disturb calls [Population.Disturb] in every worker.
func (p *WorkerPopulation) Disturb(name string) {
	p.callDeferringError(&populationCall{Method: callDisturb, Group: name})
}

// ForgetResponses calls [Population.ForgetResponses] in every worker.
func (p *WorkerPopulation) ForgetResponses() {
	p.callDeferringError(&populationCall{Method: callForget})
}

// ForgetSuccesses calls [Population.ForgetSuccesses] in every worker.
func (p *WorkerPopulation) ForgetSuccesses() {
	p.callDeferringError(&populationCall{Method: callForgetSuccesses})
}

// ForgetWork calls [Population.ForgetWork] in every worker.
func (p *WorkerPopulation) ForgetWork() {
	p.callDeferringError(&populationCall{Method: callForgetWork})
}

// Take calls [Population.Take] in every worker, and adds up the tallies of each group.
func (p *WorkerPopulation) Take() (map[string]*Tally, error) {
	responses, err := p.call(&populationCall{Method: callTake})
	tallies := map[string]*Tally{}
	for i := range responses {
		for name, t := range responses[i].Tallies {
			if tallies[name] == nil {
				tallies[name] = NewTally()
			}
			tallies[name].Add(t)
		}
	}
	if err == nil {
		err = p.err
	}
	return tallies, err
}

// Connections returns the [Population.Connections] of all workers.
func (p *WorkerPopulation) Connections() ([]Connection, error) {
	responses, err := p.call(&populationCall{Method: callConnections})
	byWorker := make([][]Connection, len(responses))
	for i := range responses {
		byWorker[i] = responses[i].Connections
	}
	return slices.Concat(byWorker...), err
}

// callPopulation executes a call from a [WorkerPopulation] in the worker.
func (s *workerServer) callPopulation(c *populationCall, resp *workerResponse) error {
	if c == nil {
		return errors.New("no method to call")
	}
	if c.Method == callConnect {
		return s.connect(c)
	}
	p := s.population
	if p == nil {
		p = NewPopulation(nil, 0) // no group has been started yet, so an empty population handles the call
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
	case callForgetSuccesses:
		p.ForgetSuccesses()
	case callForgetWork:
		p.ForgetWork()
	case callTake:
		resp.Tallies, err = p.Take()
	case callConnections:
		resp.Connections, err = p.Connections()
	case callPassSlots:
		resp.Count = p.passSlots(c.Group, c.Slots)
	default:
		err = fmt.Errorf("unknown method %q", c.Method)
	}
	return err
}

// connect starts the clients of the cohorts that are assigned to this worker. It first creates the sources of their
// origins and, on the first call, the fleet and the population.
func (s *workerServer) connect(call *populationCall) error {
	if len(call.Shares) != len(call.Cohorts) {
		return fmt.Errorf("%d shares for %d groups", len(call.Shares), len(call.Cohorts))
	}
	var err error
	for i := range call.Cohorts {
		c := &call.Cohorts[i]
		c.assignment = call.Shares[i]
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
