package connbench

import (
	"context"
	"os"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// measureTotals sums up the records of all clients after the last step, and adds the counts of the targets' own lists.
func (r *run) measureTotals(ctx context.Context, records []fleet.Record) *Totals {
	t := newTotals(records, r.batches, r.options.Rate)
	if r.probes != nil {
		t.count(r.probes.fleet.Records())
	}
	if len(r.steps) > 0 && r.steps[len(r.steps)-1].Listing != nil {
		t.Listed = r.countListedClients(ctx)
	}
	if pids := r.result.Target.PIDs; len(pids) == 1 {
		targetNetwork, err := proc.PID(pids[0]).Network()
		ownNetwork, _ := proc.PID(os.Getpid()).Network() // readable whenever the target's is
		t.OwnNetwork = err == nil && targetNetwork != ownNetwork
	}
	return t
}

// countListedClients adds up the connection lists of all targets, and counts each broker once. It returns nil if a
// target gives no list.
func (r *run) countListedClients(ctx context.Context) *int {
	byNode := map[int32]int{}
	for i := range r.options.Targets {
		cluster, ok := r.options.Targets[i].Control.(*Cluster)
		if !ok {
			return nil
		}
		node, clients, err := cluster.countClients(ctx)
		if err != nil {
			r.noteUnknown("connections in the target's list: %v", err)
			return nil
		}
		byNode[node] = clients
	}
	sum := 0
	for _, clients := range byNode {
		sum += clients
	}
	return &sum
}
