package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/program"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

var errPaused = errors.New("the broker is paused")

func (r *run) setPaused(ctx context.Context, s *plan.Step) error {
	return each(s.Names, func(name string) error {
		node, err := r.live.Node(name)
		if err != nil {
			return err
		}
		if s.Does.Resumes {
			defer r.paused.Delete(name)
			return node.Resume(ctx)
		}
		r.paused.Store(name, true)
		ginkgo.DeferCleanup(func(ctx context.Context) { _ = node.Resume(ctx) }) // for the evidence, and a lab that is kept; it may have ended
		return node.Pause(ctx)
	})
}

func (r *run) isPaused(name string) bool {
	_, paused := r.paused.Load(name)
	return paused
}

// expectsEnd reports whether a node may end by itself now.
func (r *run) expectsEnd(name string) bool { return slices.Contains(r.planned.MayEnd, name) }

// awaitNode waits until a node has ended by itself, and checks its status and output.
func (r *run) awaitNode(ctx context.Context, node *netlab.Node, s *plan.Step) error {
	if r.finishedEarly[node.Name] {
		return verdict.Failf("await: expected node %s to end in this step or the one before, observed that it had ended earlier", node.Name)
	}
	p := program.OfNode(r.live, node, r.logStarts[node.Name])
	ended, err := p.AwaitNode(ctx, node, s.Exit, s.Timeout, r.whileWaiting(ctx, p, s.Timeout))
	switch {
	case err != nil:
		return err
	case !ended:
		return verdict.Latef("await: expected node %s to end within %v, observed that it is still running",
			node.Name, s.Timeout)
	}
	return errors.Join(r.judgeEnding(ctx, string(s.Action), p, s.Exit, &program.Ending{}), node.Stop(ctx)) // which ends its children
}

// move gives a stopped node other addresses. The clients learn them first, so that no attempt hangs at an old one.
func (r *run) move(ctx context.Context, node *netlab.Node, to []netip.Addr) error {
	host := fleet.Host{Name: node.Name, Addresses: to}
	r.moved.Store(node.Name, to)
	r.population.Move(host)
	if a := r.admins[node.Name]; a != nil {
		a.client.Move(host)
	}
	return node.Move(ctx, to)
}

// located returns a node with the addresses that it has now. The sampler may call it too.
func (r *run) located(name string) *topology.Node {
	n := *r.lab.NodeNamed(name)
	if moved, ok := r.moved.Load(name); ok {
		n.Addresses, _ = moved.([]netip.Addr)
	}
	return &n
}

// start starts a stopped node with another version, unless that is "", and changed configs.
func (r *run) start(ctx context.Context, node *netlab.Node, version string, changes plan.Configs) error {
	log := program.Log{Path: node.LogPath()}
	r.sampler.SetStopped(node.Name, true) // the timeline reads its limits again after the action
	r.stopped[node.Name] = false
	r.finishedEarly[node.Name] = false
	r.logStarts[node.Name] = log.End()
	err := node.RestartWith(ctx, version, changes.Static)
	if node.Kind == topology.Broker {
		r.step.downtime = max(r.step.downtime, time.Since(r.endedAt[node.Name]))
	}
	if a := r.admins[node.Name]; err == nil && a != nil {
		err = a.await(ctx)
	}
	if err == nil {
		return r.alterConfigs(ctx, node.Name, changes.Dynamic)
	}
	hasRun := r.ended(ctx, node.Name) && log.End() > r.logStarts[node.Name]
	if hasRun && r.expectsEnd(node.Name) {
		return nil // await checks how it ended
	}
	return err
}

// restartNote returns a warning if the step started a brokerlab broker after a downtime and has a condition on delay,
// because such a delay says little about Apache Kafka. Otherwise it returns nil.
func (r *run) restartNote(s *plan.Step) []string {
	isOnDelay := func(c topology.Check) bool { return plan.Family(c.Metric.Name) == "delay" }
	if r.step.downtime == 0 || !slices.ContainsFunc(slices.Concat(s.Until, s.Assert), isOnDelay) {
		return nil
	}
	return []string{fmt.Sprintf("the delay is that of brokerlab's broker, which was down for %.1fs. Apache Kafka takes longer "+
		"to start, and in a cluster it hands over its partitions: use --target kafka", r.step.downtime.Seconds())}
}
