package verdict

import (
	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// DependsOnRefusals reports whether a condition could have had another outcome if the brokers had admitted n
// connections that they refused. It considers counts of clients and of connections.
//
// Example: "refused: 0", when brokers that were short of CPU time have missed their heartbeats and refused 235 clients.
func (all Groups) DependsOnRefusals(c *topology.Check, result *CheckResult, n int) bool {
	if result.Value == nil || result.Outcome == Inconclusive {
		return false
	}
	groups := all.coveredBy(c)
	total := groups.sum(false)
	var fewer, more int
	switch c.Metric.Name {
	case "refused", "attempts":
		fewer = min(n, groups.LostConnections())
	case "waiting":
		fewer = min(n, total.Waiting)
	case "connected", "connections", "broker.connections",
		"kernel.established", "kernel.tls", "kernel.served", "kernel.served.max":
		more = min(n, total.Waiting+total.GaveUp)
	}
	if fewer+more == 0 {
		return false
	}
	perClient := 1.0
	if c.Metric.Unit == condition.Share {
		perClient = condition.Whole / float64(max(total.Connected+total.Waiting+total.GaveUp, 1))
		perClient *= 1 + 1e-9 // so that rounding does not keep the range from 0 or 100 %
	}
	low := max(*result.Value-float64(fewer)*perClient, 0)
	high := *result.Value + float64(more)*perClient
	return Judge(result.Kind, c, condition.Between(low, high, "")).Outcome != result.Outcome
}
