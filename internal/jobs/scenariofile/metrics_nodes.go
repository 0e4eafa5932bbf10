package scenariofile

import (
	"context"
	"slices"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// observeNodes reads a broker or kernel metric, summed over the brokers that the condition is about.
func (r *run) observeNodes(ctx context.Context, c *topology.Check) condition.Observation {
	if o, ok := r.subnets.observe(ctx, c); ok {
		return o
	}
	if c.Metric.Is(condition.Mismatches) {
		return r.observeMismatches(ctx, c)
	}
	brokers := plan.Selected(r.lab, c)
	running := slices.ContainsFunc(brokers, func(n *topology.Node) bool { return !r.nodes.isStopped(n.Name) })
	if !running && c.Metric.Is(condition.KernelServedMax, condition.KernelOverflows) {
		return condition.Unavailable("the broker is stopped")
	}
	sum, highest := r.sumNodes(ctx, brokers, c.Metric.Family)
	if c.Metric.Is(condition.KernelServedMax) && sum.Low > highest { // the brokers may have had their peaks at different times
		now, _ := r.sumNodes(ctx, brokers, condition.KernelServed)
		sum.Low = min(sum.Low, max(highest, now.Low))
		if sum.Low < sum.High {
			sum.Note += ", at most the sum of the brokers' peaks; a node prefix selects one"
		}
	}
	return sum
}

// sumNodes adds a metric over brokers. highest is the largest value that one of them is known to have.
func (r *run) sumNodes(
	ctx context.Context, brokers []*topology.Node, metric condition.Family,
) (sum condition.Observation, highest float64) {
	sum = condition.Exactly(0, "")
	for _, n := range brokers {
		o := r.observeNode(ctx, n, metric)
		if !o.Measured {
			return condition.Unavailable(n.Name + ": " + o.Note), 0
		}
		if sum.Low == sum.High { // the note of a bound stays
			sum.Note = o.Note
		}
		sum.Low, sum.High, highest = sum.Low+o.Low, sum.High+o.High, max(highest, o.Low)
	}
	return sum, highest
}

func (r *run) observeNode(ctx context.Context, n *topology.Node, metric condition.Family) condition.Observation {
	read := r.brokers.connections
	source := "the broker's connection table"
	switch {
	case slices.Contains(condition.FamiliesWith(condition.FromKernel), metric):
		return r.kernel.of(n.Name).observe(ctx, metric)
	case r.nodes.isStopped(n.Name):
		return condition.Unavailable("the broker is stopped; a node prefix selects one that runs")
	case metric == condition.BrokerRSS:
		read = r.brokers.rss
		source = "the broker's process"
	}
	v, err := read(ctx, n)
	if err != nil {
		return condition.Unavailable(err.Error())
	}
	return condition.Exactly(v, source)
}
