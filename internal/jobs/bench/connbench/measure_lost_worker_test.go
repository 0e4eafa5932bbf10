package connbench

import (
	"context"
	"errors"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// The run of loseWorkerAtLimit. Each of two workers has a share that fits below the limit, and both together do not.
const (
	lossLimit = 40
	lossShare = 30
)

// loseWorkerAtLimit calls end when the broker is full, which gives the slots of one worker to the other's waiting
// clients. It checks the run's counts, and returns the loss.
func loseWorkerAtLimit(t *testing.T, o *Options, end func()) *fleet.LostError {
	t.Helper()
	o.Steps = []int{2 * lossShare}
	o.WarmUp = 10
	o.Parallel = 2 * lossShare
	o.Timeout = time.Minute
	endOnce := sync.OnceFunc(end)
	most := 0
	o.Watch = func(l Live) {
		most = max(most, l.Connections)
		if l.Connections >= lossLimit-1 { // the admin connection may have a slot
			endOnce()
		}
	}
	r, err := Run(t.Context(), o)
	lost, isLost := errors.AsType[*fleet.LostError](err)
	if !isLost {
		t.Fatalf("Run() = %v, want a lost worker", err)
	}
	if v := r.Verdict; v.Kind != EndWorkerLost || v.Connections != lossShare {
		t.Errorf("verdict = %q at %d, want %q at the other worker's %d", v.Kind, v.Connections, EndWorkerLost, lossShare)
	}
	if most > lossLimit {
		t.Errorf("highest progress = %d connections, want at most the limit of %d", most, lossLimit)
	}
	if lost.Clients != lossShare {
		t.Errorf("lost clients = %d, want %d, without those of the warm-up", lost.Clients, lossShare)
	}
	return lost
}

func TestTheClientsOfAKilledProcessNoLongerCount(t *testing.T) {
	o := against(t, fleet.Plaintext, "listener.name.clients.max.connections="+number(lossLimit))
	o.PerProcess = lossShare
	var last *exec.Cmd
	o.Worker = func(ctx context.Context) *exec.Cmd {
		last = worker(ctx)
		return last
	}
	_ = loseWorkerAtLimit(t, o, func() { _ = last.Process.Kill() })
}

func TestAStoppedWorkerGivesItsCauseAndItsClientsNoLongerCount(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	topic := func(name string) crew.Options {
		return crew.Options{Topic: "fleet", Name: name, Client: []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)}}
	}
	var workers sync.WaitGroup
	t.Cleanup(workers.Wait)
	stoppable, stop := context.WithCancel(t.Context())
	defer stop()
	for name, ctx := range map[string]context.Context{"north": stoppable, "south": t.Context()} {
		workers.Go(func() {
			loopback := func(s fleet.SourceSpec) (fleet.Source, error) { return fleet.Loopback(s.Prefix), nil }
			if workErr := crew.Work(ctx, topic(name), loopback); workErr != nil {
				t.Errorf("Work() = %v", workErr)
			}
		})
	}
	o := against(t, fleet.Plaintext, "listener.name.clients.max.connections="+number(lossLimit))
	o.Workers = new(topic("coordinator"))
	o.MinWorkers = 2
	const want = "the worker was stopped"
	if lost := loseWorkerAtLimit(t, o, stop); lost.Err.Error() != want {
		t.Errorf("cause = %q, want %q", lost.Err, want)
	}
}
