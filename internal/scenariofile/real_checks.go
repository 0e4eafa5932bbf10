package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/scenariofile/realapp"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// realMetrics are the client metrics that a real library and the kernel report.
func realMetrics() []string {
	return []string{"working", "connections", "attempts", "responses", "errors", "denied", "records"}
}

// makeReal gives every app group real: true.
func (s *Scenario) makeReal() error {
	err := fmt.Errorf("%s: --real needs a group with the key app, such as app: java-consumer, and this file has none", s.Result.File)
	for i := range s.lab.Scenario.Clients {
		if app := s.lab.Scenario.Clients[i].App; app != nil {
			app.Real, err = true, nil
		}
	}
	return err
}

// checkReal refuses what real groups cannot do or report, and then tries their libraries.
func (s *Scenario) checkReal() error {
	var groups []*topology.Clients
	var problems []error
	for i := range s.lab.Scenario.Clients {
		if c := &s.lab.Scenario.Clients[i]; isReal(c) {
			groups, problems = append(groups, c), append(problems, s.checkRealKeys(c))
		}
	}
	for _, check := range checksOf(s.lab) {
		problems = append(problems, checkRealMetric(check, groups))
	}
	if len(groups) > 0 {
		problems = append(problems, s.checkRealCapacity())
	}
	ctx, cancel := context.WithTimeout(context.Background(), upTime)
	defer cancel()
	for _, c := range groups {
		problems = append(problems, realapp.Check(ctx, &realapp.Spec{Clients: c, Lab: s.lab}))
	}
	return errors.Join(problems...)
}

// checkRealCapacity refuses more real applications at one time than this machine can hold.
func (s *Scenario) checkRealCapacity() error {
	machine, err := realapp.Available()
	var running []*realapp.Spec
	for i := 0; err == nil && i < len(s.lab.Scenario.Steps); i++ {
		step := &s.lab.Scenario.Steps[i]
		if step.Action == topology.ActionDisconnect {
			running = slices.DeleteFunc(running, func(g *realapp.Spec) bool { return slices.Contains(step.Names, g.Name) })
		}
		for _, name := range step.Names {
			if step.Action == topology.ActionConnect && isReal(s.group(name)) {
				running = append(running, &realapp.Spec{Clients: s.group(name), Lab: s.lab})
			}
		}
		err = realapp.CheckCapacity(running, machine)
	}
	return err
}

func (s *Scenario) checkRealKeys(c *topology.Clients) error {
	var problems []error
	if c.Parallel > 0 {
		problems = append(problems, fmt.Errorf("%s: group %s runs a real library, which decides when it connects: use rate instead of parallel",
			c.At, c.Name))
	}
	for i := range s.lab.Scenario.Steps {
		step := &s.lab.Scenario.Steps[i]
		if step.Action == topology.ActionDisconnect && fleet.How(step.How) != fleet.FIN && slices.Contains(step.Names, c.Name) {
			problems = append(problems, fmt.Errorf("%s: group %s runs a real library, which cannot disconnect with how: %s: remove how, "+
				"or use cut", step.At, c.Name, step.How))
		}
	}
	if tls := s.lab.TLS; (tls.KeyExchange != "" || tls.SessionResumption) && fleet.Protocol(c.Listener.Protocol).TLS() {
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s: group %s runs a real library, which ignores tls.key-exchange and tls.session-resumption",
			c.At, c.Name))
	}
	return errors.Join(problems...)
}

func checkRealMetric(check *topology.Check, groups []*topology.Clients) error {
	m := &check.Metric
	if m.Name != mismatchesMetric && (m.Prefix != condition.GroupPrefix || slices.Contains(realMetrics(), m.Name)) {
		return nil
	}
	for _, c := range groups {
		if check.Prefix == "" || check.Prefix == c.Name || m.Name == mismatchesMetric {
			return fmt.Errorf("%s: %s cannot be measured: group %s runs a real library, which reports only\n  %s",
				check.At, m.Name, c.Name, strings.Join(realMetrics(), ", "))
		}
	}
	return nil
}
