package scenariofile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/labconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/reproduce"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Options change a file before it runs.
type Options struct {
	// Target replaces the file's brokers; nil leaves them as they are.
	Target *stage.Product
	// Set is a broker config as KEY=VALUE, which all brokers get; "": none.
	Set string
}

// Scenario is a file that is ready to run.
type Scenario struct {
	Result   Result   // complete once the spec has run
	Warnings []string // about the brokers' configs

	lab *topology.Lab // with the runner's own subnet and listener
	own access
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
	s := &Scenario{lab: lab, Result: Result{File: path, Name: lab.Name, Set: o.Set, Target: title(lab), Outcome: Inconclusive, Steps: []StepResult{}}}
	if o.Set != "" {
		if err = s.set(o.Set); err != nil {
			return nil, err
		}
	}
	if s.Warnings, err = labconfig.Check(lab); err != nil {
		return nil, err
	}
	err = errors.Join(s.checkConfigs(), s.checkSteps(), s.checkClients())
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

// set gives all brokers a config.
func (s *Scenario) set(property string) error {
	key, value, _ := strings.Cut(property, "=")
	switch {
	case slices.Contains([]string{"listeners", "listener.security.protocol.map", "node.id", "broker.id"}, key):
		return fmt.Errorf("--set %s: the lab is built from this config, so change it in the file", key)
	case len(s.lab.ClientBrokers()) == 0:
		return fmt.Errorf("--set %s: %s has no broker", key, s.Result.File)
	}
	for _, name := range s.lab.ClientBrokers() {
		if err := setConfig(s.lab, s.lab.NodeNamed(name), "--set", key, value); err != nil {
			return err
		}
	}
	return nil
}

// checkClients refuses groups that the brokers or this machine cannot serve.
func (s *Scenario) checkClients() error {
	var problems []error
	running := map[string]int{}
	for i := range s.lab.Scenario.Steps {
		step := &s.lab.Scenario.Steps[i]
		for _, name := range step.Names {
			if step.Action == topology.ActionDisconnect {
				delete(running, name)
			} else if step.Action == topology.ActionConnect {
				running[name] = s.group(name).Count
			}
		}
		if step.Action != topology.ActionConnect || len(problems) > 0 {
			continue
		}
		total, largest := 0, s.group(step.Names[0])
		for _, name := range slices.Sorted(maps.Keys(running)) {
			if total += running[name]; running[name] > largest.Count {
				largest = s.group(name)
			}
		}
		if short, ok := errors.AsType[*fleet.ShortageError](fleet.CheckCapacity(total)); ok {
			problems = append(problems, fmt.Errorf("%s: %d clients need %d %s, and this machine has %d: use fewer clients, or raise the limit",
				largest.At, total, short.Need, short.What, short.Have))
		}
	}
	for i := range s.lab.Scenario.Clients {
		if c := &s.lab.Scenario.Clients[i]; len(c.Push) > 0 && s.lab.NodeNamed(c.Broker).Kind == topology.Kafka {
			problems = append(problems, fmt.Errorf("%s: group %s has push, which Apache Kafka does not support (KIP-1324)", c.At, c.Name))
		}
	}
	return errors.Join(problems...)
}

func (s *Scenario) group(name string) *topology.Clients {
	all := s.lab.Scenario.Clients
	return &all[slices.IndexFunc(all, func(c topology.Clients) bool { return c.Name == name })]
}

// checkSteps refuses a scenario that checks nothing, and what the brokers cannot enforce or report.
func (s *Scenario) checkSteps() error {
	var problems []error
	steps, checks := s.lab.Scenario.Steps, false
	for i := range steps {
		step := &steps[i]
		checks = checks || len(step.Until)+len(step.Assert) > 0 || step.Action == topology.ActionExec && !step.Program.Background
		if err := s.checkAction(step); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", step.At, err))
		}
	}
	for _, c := range checksOf(s.lab) {
		for _, n := range selected(s.lab, c) {
			if c.Metric.Name == "broker.connections" && n.Kind == topology.Kafka {
				problems = append(problems, fmt.Errorf("%s: broker.connections cannot be measured: %s is Apache Kafka, which does not list "+
					"its connections; use kernel.served", c.At, n.Name))
				break
			}
		}
	}
	if !checks {
		problems = append(problems, fmt.Errorf("%s: the steps check nothing: add until or assert to one of them", steps[0].At))
	}
	return errors.Join(problems...)
}

func (s *Scenario) checkAction(step *topology.Step) error {
	if administers(step) && len(s.lab.ClientBrokers()) == 0 {
		return fmt.Errorf("%s needs a node of kind broker or kafka", step.Action)
	}
	for _, name := range s.lab.ClientBrokers() {
		n := s.lab.NodeNamed(name)
		if step.Action == topology.ActionACLs && n.Config[authorizerKey] == "" {
			return fmt.Errorf("%s would not enforce ACLs: set %s in its config", name, authorizerKey)
		}
		for _, key := range slices.Sorted(maps.Keys(step.Quota.Set)) {
			if key != "connection_creation_rate" && n.Kind != topology.Kafka {
				return fmt.Errorf("%s is a brokerlab broker, which does not enforce %s: use --target kafka", name, key)
			}
		}
	}
	return nil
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
