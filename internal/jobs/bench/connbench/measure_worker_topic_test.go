package connbench

import (
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// withWorkers starts two fleet workers on a topic of the seed brokers, and gives them the load of o.
func withWorkers(t *testing.T, o *Options, seeds ...string) {
	t.Helper()
	topic := func(name string) crew.Options {
		return crew.Options{Topic: "fleet", Name: name, Client: []kgo.Opt{kgo.SeedBrokers(seeds...)}}
	}
	var workers sync.WaitGroup
	t.Cleanup(workers.Wait)
	for _, name := range []string{"north", "south"} {
		workers.Go(func() {
			loopback := func(s fleet.SourceSpec) (fleet.Source, error) { return fleet.Loopback(s.Prefix), nil }
			if err := crew.Work(t.Context(), topic(name), loopback); err != nil {
				t.Errorf("Work() = %v", err)
			}
		})
	}
	o.Workers = new(topic("coordinator"))
	o.MinWorkers = 2
}

func TestAWorkerWithoutAPartitionLeavesTheCountsRightOrStopsTheRun(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "fleet"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	o := against(t, fleet.Plaintext)
	withWorkers(t, o, cluster.ListenAddrs()...)
	if r, err := Run(t.Context(), o); r != nil || err == nil {
		t.Errorf("Run() that needs both workers = %+v, %v, want no result", r, err)
	}
	topic := o.Workers
	o = against(t, fleet.Plaintext)
	o.Workers = topic
	warnings := 0
	o.Warn = func(string) { warnings++ }
	r := ran(t, o)
	if v := r.Verdict; v.Kind != EndMax || v.Connections != 30 || len(r.Workers) != 1 || warnings != 1 {
		t.Errorf("verdict = %+v of %v with %d warnings, want all 30 from one worker, and a warning", v, r.Workers, warnings)
	}
}

func TestWorkersWhoseTopicIsOnTheListenerUnderTestCauseNoWrongLimit(t *testing.T) {
	const limit = 40
	o := against(t, fleet.Plaintext, "listener.name.clients.max.connections="+number(limit))
	withWorkers(t, o, o.Targets[0].Name)
	o.Steps = []int{2 * limit}
	o.Timeout = timeoutAtLimit
	r, _ := Run(t.Context(), o) // a full listener may cut the workers off
	if r == nil {
		t.Fatal("the run did not start")
	}
	v := r.Verdict
	namesTheLimit := v.Kind == EndLimit && v.Limit.Value == limit
	namesNone := v.Kind == EndUndetermined || v.Kind == EndWorkerLost || v.Kind == EndWorkerOverloaded
	if v.Connections >= limit || !namesTheLimit && !namesNone {
		t.Errorf("verdict = %+v, want fewer than %d connections of its own, and that limit or none", v, limit)
	}
}
