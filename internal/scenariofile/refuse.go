package scenariofile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func (s *Scenario) checkPush() error {
	for i := range s.lab.Scenario.Clients {
		if c := &s.lab.Scenario.Clients[i]; len(c.Push) > 0 && s.lab.NodeNamed(c.Broker).Kind == topology.Kafka {
			return fmt.Errorf("%s: group %s has push, which Apache Kafka does not support (KIP-1324)", c.At, c.Name)
		}
	}
	return nil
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
		if c.Metric.Name == mismatchesMetric {
			problems = append(problems, s.checkMismatches(c))
		}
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

// checkQuotas refuses quota steps that would do nothing. If the lab runs programs, which may use any client ID or set quotas, it warns.
func (s *Scenario) checkQuotas() error {
	clientIDs := map[string]bool{topology.DefaultEntity: true}
	for i := range s.lab.Scenario.Clients {
		clientIDs[s.lab.Scenario.Clients[i].ClientID] = true
	}
	programs := slices.ContainsFunc(s.lab.Nodes, func(n topology.Node) bool { return n.Kind == topology.Exec })
	set := map[[4]string]bool{}
	var problems []string
	for i := range s.lab.Scenario.Steps {
		step := &s.lab.Scenario.Steps[i]
		programs = programs || step.Action == topology.ActionExec
		entity := step.Quota.Entity
		quota := func(key string) [4]string { return [4]string{entity["user"], entity["client-id"], entity["ip"], key} }
		if id, ok := entity["client-id"]; ok && !clientIDs[id] {
			problems = append(problems, fmt.Sprintf("%s: no group has the client-id %.100q: a group's client-id defaults to its name", step.At, id))
		}
		for _, key := range step.Quota.Remove {
			if !set[quota(key)] {
				problems = append(problems, fmt.Sprintf("%s: there is no %s to remove: name the same user, client-id or ip as the step that set it", step.At, key))
			}
			delete(set, quota(key))
		}
		for key := range step.Quota.Set {
			set[quota(key)] = true
		}
	}
	if programs || len(problems) == 0 {
		s.Warnings = append(s.Warnings, problems...)
		return nil
	}
	return errors.New(strings.Join(problems, "\n"))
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
			if (key == "request_percentage" || key == "controller_mutation_rate") && n.Kind != topology.Kafka {
				return fmt.Errorf("%s is a brokerlab broker, which does not enforce %s: use kind: kafka, or --target kafka", name, key)
			}
		}
	}
	return nil
}
