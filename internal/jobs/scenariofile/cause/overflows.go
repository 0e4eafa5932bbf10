package cause

import (
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// fullQueues names the accept queues that are full.
func fullQueues(e *Evidence) []verdict.Finding { return e.describeLimits(e.reachedBacklogs()) }

// reachedBacklogs returns the full accept queues, unless they follow from a lack of memory or file descriptors.
func (e *Evidence) reachedBacklogs() []reachedLimit {
	var all []reachedLimit
	for _, b := range e.brokerLimits() {
		if e.isExhausted(b.name) {
			continue
		}
		queues := b.fullQueues()
		if unread := e.Nodes[b.name].UnreadMemory; unread != "" {
			for i := range queues {
				queues[i].note = fmt.Sprintf("Not ruled out on %s: %s", b.name, unread)
			}
		}
		all = append(all, queues...)
	}
	return all
}

// overflowedQueues names the accept queues that have overflowed in the step, although they have room now. A limit
// or a queue that is full now is the better explanation.
func overflowedQueues(e *Evidence) []verdict.Finding {
	if len(e.reached())+len(e.reachedBacklogs()) > 0 {
		return nil
	}
	var brokers []string
	for name, b := range e.Brokers {
		wasPaused := e.Step.Before.Node(name).Paused || e.Nodes[name].IsPaused
		if b.HasOverflowed && !wasPaused && !e.isExhausted(name) {
			brokers = append(brokers, name)
		}
	}
	slices.Sort(brokers)
	hasFailed := func(metrics ...condition.Family) bool {
		return slices.ContainsFunc(e.Unmet, func(u verdict.Unmet) bool {
			return u.Condition != nil && u.Condition.Metric.Is(metrics...)
		})
	}
	backlogOf := func(g *verdict.Group) (brokerConfig, bool) {
		i := slices.IndexFunc(brokers, func(name string) bool { return e.Plan.DependsOn(g.Spec, name) })
		if i < 0 || g.Counts[fleet.CountAttempts] == 0 {
			return brokerConfig{}, false
		}
		hasWaited := hasFailed(condition.KernelOverflows) || mayHaveRetransmitted(g)
		return e.configOf(brokers[i], g, "socket.listen.backlog.size"), hasWaited
	}
	return findingsBy(e.Groups, backlogOf, func(c brokerConfig, harmed verdict.Groups) verdict.Finding {
		f := e.configFinding(c, harmed,
			fmt.Sprintf("%s had to wait: an accept queue of %s overflowed, with %s", harmed.Title(), c.broker, c))
		f.Kind = verdict.CauseQueue
		f.Brokers = brokers
		f.Worsens = []condition.Family{
			condition.Connect, condition.Admission, condition.Connected, condition.Waiting, condition.Timeouts,
		}
		f.IsWeak = !hasFailed(condition.KernelOverflows, condition.Connect)
		return f
	})
}

// mayHaveRetransmitted reports whether a TCP handshake of the group has lasted until Linux sends its SYN again.
func mayHaveRetransmitted(g *verdict.Group) bool {
	const connect = fleet.ConnectLatency
	waits := slices.Concat(g.Finished[connect], g.Pending[connect], g.GivenUp[connect])
	return slices.ContainsFunc(waits, func(wait time.Duration) bool { return wait >= time.Second })
}
