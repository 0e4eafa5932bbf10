package connbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Guard protects brokers as [Run] does, for a caller that has its own workers and plans. One goroutine calls its
// methods.
type Guard struct {
	run          *run
	stopWatching func()
}

// NewGuard makes the checks that precede a run, and starts to watch the targets' processes. It uses o's Targets, Steps,
// Clients, RefuseEviction and Warn, and needs the targets' controls only until it returns. The caller must call Close.
func NewGuard(ctx context.Context, o *Options) (*Guard, error) {
	r := newRun(o)
	g := &Guard{run: r, stopWatching: r.watchProcesses()}
	err := g.check(ctx)
	if ctx.Err() != nil {
		err = ErrInterrupted
	}
	if err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

func (g *Guard) check(ctx context.Context) error {
	r := g.run
	if err := r.guardDescriptors(); err != nil {
		return err
	}
	for i := range r.options.Targets {
		t := &r.options.Targets[i]
		if r.options.RefuseEviction {
			r.readLimits(ctx, t)
		}
		if err := r.checkRecordsTopic(ctx, t); err != nil {
			return err
		}
	}
	return r.checkEviction()
}

// Close stops watching the processes.
func (g *Guard) Close() { g.stopWatching() }

// CheckWorkers refuses a worker whose loopback is not that of the targets: it would load another broker. names has the
// name of each worker.
func (g *Guard) CheckWorkers(workers *fleet.Workers, names []string) error {
	if !g.run.options.hasLoopbackTarget() {
		return nil
	}
	statuses, statusErr := workers.Status()
	bootID, bootErr := proc.BootID()
	network, networkErr := proc.PID(os.Getpid()).Network()
	if err := cmp.Or(statusErr, bootErr, networkErr); err != nil {
		return fmt.Errorf("find where the workers run: %w", err)
	}
	for i := range statuses {
		w := WorkerInfo{Name: textfmt.Printable(names[i]), Local: statuses[i].Machine == bootID}
		if err := g.run.options.checkWorkerLocation(w, w.Local && statuses[i].Network == network); err != nil {
			return err
		}
	}
	return nil
}

// Load opens plans[i] in worker i, reports their progress to watch, and then calls hold. It ends early, with an error
// that gives the reason, if a broker has no room for more. The caller must then close the clients.
func (g *Guard) Load(
	ctx context.Context, workers *fleet.Workers, plans []fleet.Plan,
	watch func(fleet.Progress), hold func(context.Context) error,
) error {
	ctx, stop := g.watchMemory(ctx)
	defer stop()
	openErr := g.open(ctx, workers, plans, watch)
	var holdErr error
	if g.stoppedFor() == nil {
		holdErr = hold(ctx)
	}
	return errors.Join(g.stoppedFor(), openErr, holdErr)
}

// watchMemory returns a context that ends when a cgroup or a heap is full.
func (g *Guard) watchMemory(ctx context.Context) (_ context.Context, stop func()) {
	ctx, stopCgroups := g.run.memoryGuard.watch(ctx)
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for wait.Sleep(ctx, sampleEvery) == nil {
			if g.run.outOfMemory() != "" {
				cancel()
			}
		}
	})
	return ctx, func() {
		cancel()
		watcher.Wait()
		stopCgroups()
	}
}

// open opens the clients of plans, in several parts if a broker is near a limit.
func (g *Guard) open(ctx context.Context, workers *fleet.Workers, plans []fleet.Plan, watch func(fleet.Progress)) error {
	r := g.run
	left := 0
	for i := range plans {
		left += plans[i].Connections()
	}
	for left > 0 {
		n := r.nextPart(left)
		if n == 0 {
			return nil
		}
		var part []fleet.Plan
		part, plans = splitPlans(plans, n, left)
		left -= n
		err := workers.Add(ctx, part, func(p fleet.Progress) bool {
			watch(p)
			return r.recordProgress(p)
		})
		if err != nil || g.stoppedFor() != nil {
			return err
		}
	}
	return nil
}

// splitPlans divides plans with total clients into plans with n of them and plans with the rest. Each group gives its
// share.
func splitPlans(plans []fleet.Plan, n, total int) (part, rest []fleet.Plan) {
	part = slices.Clone(plans)
	rest = slices.Clone(plans)
	seen := 0
	for i := range plans {
		part[i].Groups = slices.Clone(plans[i].Groups)
		rest[i].Groups = slices.Clone(plans[i].Groups)
		for k := range plans[i].Groups {
			takenBefore := seen * n / total
			seen += plans[i].Groups[k].Count
			part[i].Groups[k].Count = seen*n/total - takenBefore
			rest[i].Groups[k].Count -= part[i].Groups[k].Count
		}
	}
	return part, rest
}

// stoppedFor returns why a broker can take no more load, or nil.
func (g *Guard) stoppedFor() error {
	r := g.run
	if how := r.outOfMemory(); how != "" {
		return errors.New("stopped, out of memory: " + how)
	}
	if full := r.memoryGuard.stoppedFor(); full != nil {
		return fmt.Errorf("stopped short of the broker's memory limit: %s. %s", full, full.remedy())
	}
	if r.fullProcess != nil {
		return fmt.Errorf("stopped short of the broker's file descriptor limit: %s. Raise that limit", r.fullProcess)
	}
	return nil
}
