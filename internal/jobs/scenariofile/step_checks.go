package scenariofile

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// heldBefore returns the until of a connect step if it holds before the new clients have done anything, and otherwise
// nil. Such a step would end at once, and say nothing about them.
func (r *run) heldBefore(ctx context.Context, s *plan.Step, before verdict.Groups) []verdict.CheckResult {
	if !s.Does.Connects {
		return nil
	}
	start := r.ledger.AtStart(before)
	var checks []verdict.CheckResult
	for i := range s.Until {
		c := r.check(ctx, "until", &s.Until[i], start)
		if c.Outcome != outcome.Passed && !c.NoEvidence {
			return nil
		}
		c.Outcome = outcome.Inconclusive
		c.NoEvidence = true
		c.Note = fmt.Sprintf("it holds before %s has connected: wait for the new clients", strings.Join(s.Names, ", "))
		checks = append(checks, c)
	}
	return checks
}

func (r *run) evaluate(ctx context.Context, kind string, conditions []topology.Check) []verdict.CheckResult {
	results := make([]verdict.CheckResult, len(conditions))
	clients := r.groups()
	for i := range conditions {
		results[i] = r.check(ctx, kind, &conditions[i], clients)
	}
	return results
}

func (r *run) check(ctx context.Context, kind string, c *topology.Check, clients verdict.Groups) verdict.CheckResult {
	if c.Metric.Prefix == condition.GroupPrefix {
		return clients.Check(kind, c)
	}
	if c.Metric.Prefix == condition.ProgramPrefix {
		return r.programs.checkOutput(kind, c)
	}
	observed := r.observeNodes(ctx, c)
	result := clients.CheckNodes(kind, c, observed)
	isStopped := func(n *topology.Node) bool { return r.nodes.isStopped(n.Name) }
	result.Final = !observed.Measured && slices.ContainsFunc(plan.Selected(r.lab, c), isStopped)
	return result
}
