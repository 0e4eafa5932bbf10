package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/realapp"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func (p *checker) checkPush() error {
	for i := range p.File.Scenario.Clients {
		c := &p.File.Scenario.Clients[i]
		switch broker := p.File.NodeNamed(c.Broker); {
		case len(c.Push) > 0 && broker.Kind == topology.Kafka:
			return fmt.Errorf("%s: group %s has push, which Apache Kafka does not support (KIP-1324)", c.At, c.Name)
		case realapp.Pushes(c.App) && (broker.Kind == topology.Kafka || cmp.Or(broker.Config["client.config.policy.class.name"], "null") == "null"):
			p.doubt("%s: group %s will push nothing: that needs brokerlab's broker with "+
				"client.config.policy.class.name", c.At, c.Name)
		}
	}
	return nil
}

// checksSomething reports whether the step has a condition, or waits for a program that must succeed.
func (s *Step) checksSomething() bool {
	waitsForProgram := s.Does.Runs && !s.Program.Background
	return len(s.Until)+len(s.Assert) > 0 || s.Exit != nil || waitsForProgram
}

// warnOfUnusedGroups names the groups that a condition such as connected: 100% seems to cover, although no step starts them.
func (p *checker) warnOfUnusedGroups() {
	isConnected := map[string]bool{}
	for _, s := range p.Connects() {
		for _, name := range s.Names {
			isConnected[name] = true
		}
	}
	hasShare := map[string]bool{} // by the prefix of a condition
	for _, check := range p.Checks() {
		if check.Metric.Unit == condition.Share {
			hasShare[check.Prefix] = true
		}
	}
	for _, c := range p.groups() {
		if !isConnected[c.Name] && (hasShare[""] || hasShare[c.Name]) {
			p.warn("%s: no step connects group %s, so no percentage includes it", c.At, c.Name)
		}
	}
}

// checkSteps refuses a scenario that checks nothing, and what the brokers cannot enforce or report.
func (p *checker) checkSteps() error {
	var problems []error
	for i := range p.Steps {
		s := &p.Steps[i]
		p.doubts = append(p.doubts, s.Warnings...)
		if err := p.checkAction(s); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", s.At, err))
		}
	}
	p.warnOfUnusedGroups()
	withoutAcks := slices.DeleteFunc(p.groups(), func(c *topology.Clients) bool { return c.Acks != "0" })
	for _, c := range p.Checks() {
		problems = append(problems, checkAcks(c, withoutAcks), p.checkListing(c))
	}
	if !p.anyStep(func(s *Step) bool { return s.checksSomething() || s.Program.Name != "" }) {
		problems = append(problems, fmt.Errorf("%s: the steps check nothing: add until or assert to one of them, or give a program a name", p.Steps[0].At))
	}
	return errors.Join(problems...)
}

// checkListing refuses a metric that needs the brokers' lists of connections where these cannot be read or compared.
func (p *checker) checkListing(c *topology.Check) error {
	const noList = "%s: %s cannot be measured: %s is Apache Kafka, which does not list its connections%s"
	brokers := Selected(p.File, c)
	kafka := slices.IndexFunc(brokers, func(n *topology.Node) bool { return n.Kind == topology.Kafka })
	switch {
	case c.Metric.Is(condition.BrokerConnections) && kafka >= 0:
		return fmt.Errorf(noList, c.At, c.Metric.Name, brokers[kafka].Name, "; use kernel.served")
	case !c.Metric.Is(condition.Mismatches):
		return nil
	case kafka >= 0 && !p.Implemented.Has(kip.Listing):
		return fmt.Errorf(noList, c.At, c.Metric.Name, brokers[kafka].Name, "; if your build does, add --implements "+kip.Listing+"=KEY")
	}
	for _, g := range p.groups() {
		for _, to := range g.To {
			if p.IsExec(to.Node) {
				return fmt.Errorf("%s: mismatches cannot be measured: group %s connects through %s, so the brokers do not see its addresses",
					c.At, g.Name, to.Node)
			}
		}
	}
	return nil
}

// Unacknowledged reports whether a metric needs the responses that a group with acks 0 does not get.
func Unacknowledged(c *topology.Clients, m *condition.Metric) bool {
	return c.Acks == "0" && m.Has(condition.NeedsResponses)
}

func checkAcks(check *topology.Check, groups []*topology.Clients) error {
	for _, c := range groups {
		if Covers(check, c.Name) && Unacknowledged(c, &check.Metric) {
			return fmt.Errorf("%s: %s cannot be measured: group %s has acks: 0 and gets no responses; check its dropped, "+
				"or name another group, such as a consumer of its topic", check.At, check.Metric.Name, c.Name)
		}
	}
	return nil
}

func (p *checker) checkAction(step *Step) error {
	if p.administers(step) && len(p.File.ClientBrokers()) == 0 {
		return fmt.Errorf("%s needs a node of kind broker or kafka", step.Action)
	}
	for _, name := range p.File.ClientBrokers() {
		n := p.File.NodeNamed(name)
		if len(step.AddACLs)+len(step.RemoveACLs) > 0 && step.Before.Node(name).Config(authorizerKey) == "" {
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
