package scenariofile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/labconfig"
	"github.com/brokerlab/brokerlab/internal/labconfig/configset"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/reproduce"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Options change a file before it runs.
type Options struct {
	// Target replaces the file's brokers; nil leaves them as they are.
	Target *stage.Product
	// Set has the configs that all brokers get.
	Set configset.Run
	// Real runs every app group with its library, as if it had real: true.
	Real bool
}

// Scenario is a file that is ready to run.
type Scenario struct {
	Result   Result   // complete once the spec has run
	Warnings []string // about the brokers' configs and quotas

	lab *topology.Lab // with the runner's own subnet and listener
	own access

	workers    int // processes for the clients; 0: they run in this one
	whyWorkers string
}

// Load reads a scenario file. Its error has one line for each problem, with the place in the file.
func Load(path string, o Options) (*Scenario, error) {
	lab, err := topology.Load(path)
	if err != nil {
		return nil, err
	}
	if lab.Scenario == nil || len(lab.Scenario.Steps) == 0 {
		return nil, fmt.Errorf("%s:1:1: the file has no steps: add some, or build the lab with brokerlab lab up", path)
	}
	if o.Target != nil {
		if lab, err = retarget(lab, *o.Target); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	s := &Scenario{lab: lab, Result: Result{File: path, Name: lab.Name, Target: title(lab), Outcome: Inconclusive, Steps: []StepResult{}}}
	if len(o.Set.Configs) > 0 {
		err = s.set(o.Set)
		if err != nil {
			return nil, err
		}
	}
	if o.Real {
		err = s.makeReal()
		if err != nil {
			return nil, err
		}
	}
	if s.Warnings, err = labconfig.Check(lab); err != nil {
		return nil, err
	}
	err = errors.Join(s.checkConfigs(), s.checkSteps(), s.checkQuotas(), s.checkPush(), s.checkApps(), s.checkReal(), s.checkCapacity(),
		s.checkCertificates(), s.checkLogins())
	if err == nil && reproduce.Wants(lab) {
		_, err = reproduce.Open(lab)
	}
	if err != nil {
		return nil, err
	}
	s.own, err = addAccess(lab)
	return s, err
}

// retarget replaces the lab's brokers. Brokers that share an engine become a Kafka cluster, which needs none.
func retarget(lab *topology.Lab, product stage.Product) (*topology.Lab, error) {
	if product.IsKafka() {
		for i := range lab.Nodes {
			if n := &lab.Nodes[i]; n.Kind == topology.Broker && len(lab.With(n, topology.Engine)) > 0 {
				n.Kind = topology.Kafka
			}
		}
		lab.Nodes = slices.DeleteFunc(lab.Nodes, func(n topology.Node) bool { return n.Kind == topology.Engine })
	}
	return reproduce.Retarget(lab, product)
}

// title names the products of the lab's brokers.
func title(lab *topology.Lab) string {
	var all []string
	for _, name := range lab.ClientBrokers() {
		all = append(all, stage.Product{Kafka: lab.NodeNamed(name).Version}.Title())
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), " and ")
}

// set gives all brokers the configs of a run, and records them. Only their combined result must be valid.
func (s *Scenario) set(run configset.Run) error {
	var settings []setting
	for _, c := range run.Configs {
		switch {
		case strings.TrimSpace(c.Value) == "":
			return fmt.Errorf("--set %s: the value is empty", c)
		case slices.Contains([]string{"listeners", "listener.security.protocol.map", "node.id", "broker.id"}, c.Key):
			return fmt.Errorf("--set %s: the lab is built from this config, so change it in the file", c.Key)
		case len(s.lab.ClientBrokers()) == 0:
			return fmt.Errorf("--set %s: %s has no broker", c.Key, s.Result.File)
		}
		settings = append(settings, setting{where: "--set", key: c.Key, value: c.Value})
	}
	for _, name := range s.lab.ClientBrokers() {
		if err := setConfigs(s.lab, s.lab.NodeNamed(name), "--set", settings); err != nil {
			return err
		}
	}
	shown := run.Configs.Shown()
	s.Result.Configs = shown.Map()
	s.Result.label = run.Label
	s.Result.Set = cmp.Or(run.Label.String(), shown.String())
	return nil
}

func (s *Scenario) group(name string) *topology.Clients {
	all := s.lab.Scenario.Clients
	return &all[slices.IndexFunc(all, func(c topology.Clients) bool { return c.Name == name })]
}

// checksOf returns all conditions of a scenario.
func checksOf(lab *topology.Lab) []*topology.Check {
	var all []*topology.Check
	for i := range lab.Scenario.Steps {
		for _, checks := range [][]topology.Check{lab.Scenario.Steps[i].Until, lab.Scenario.Steps[i].Assert} {
			for k := range checks {
				all = append(all, &checks[k])
			}
		}
	}
	return all
}

// uses reports whether a condition is about a metric whose name has this prefix.
func uses(lab *topology.Lab, prefix string) bool {
	return slices.ContainsFunc(checksOf(lab), func(c *topology.Check) bool { return strings.HasPrefix(c.Metric.Name, prefix) })
}

// selected returns the brokers that a broker or kernel metric sums.
func selected(lab *topology.Lab, c *topology.Check) []*topology.Node {
	var all []*topology.Node
	for _, name := range lab.ClientBrokers() {
		if c.Prefix == "" || c.Prefix == name {
			all = append(all, lab.NodeNamed(name))
		}
	}
	return all
}
