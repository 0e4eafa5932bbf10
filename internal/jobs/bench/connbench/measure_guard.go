package connbench

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// This file keeps a load within the target's file descriptors and the memory of its cgroups. Both limit how many
// connections are opened at a time. Memory also grows without new connections, so it is watched throughout a load.

// memoryCheckEvery is the time between two readings of the cgroups during a load.
const memoryCheckEvery = 10 * time.Millisecond

// errContainerFull is the error of a load that the memory guard has stopped. The verdict has the details.
var errContainerFull = errors.New("stopped short of the memory limit of the target's cgroup")

// room returns how many more connections the target has room for. If that is none, either r.fullProcess or the memory
// guard has the reason.
func (r *run) room() int {
	connections := r.connections()
	room, fullest := r.guard.room(connections)
	if room == 0 {
		r.fullProcess = fullest
	}
	return min(room, r.memoryGuard.room(connections))
}

// connectionsIn returns how many connections of a run use up what is free in a process that gets a share of them.
func connectionsIn(free, cost, share float64) int {
	return int(min(math.Ceil(free/cost/share), math.MaxInt32))
}

// shareOf returns the fraction of a run's connections that a process gets.
func (o *Options) shareOf(pid int) float64 {
	served := 0
	for i := range o.Targets {
		if o.Targets[i].PID == pid {
			served++
		}
	}
	return float64(served) / float64(len(o.Targets))
}

// guarded calls load, unless a cgroup of the target has only its reserve of memory left. As soon as one has, it cancels
// the load's context, closes the workers' clients to end their requests, and returns [errContainerFull].
func (r *run) guarded(ctx context.Context, load func(context.Context) error) error {
	var err error
	if r.memoryGuard.check() == nil {
		watched, stop := r.memoryGuard.watch(ctx)
		err = load(watched)
		stop()
	}
	if r.memoryGuard.stoppedFor() != nil {
		return errors.Join(errContainerFull, r.closeAll())
	}
	return err
}

// memoryGuard keeps a run below the memory limits of the target's cgroups. Its stop is final, because a process keeps
// its pages when connections close. It is safe for concurrent use once all containers have been added.
type memoryGuard struct {
	mu         sync.Mutex // guards full, and the fields of the containers
	containers []*containerUsage
	full       *containerUsage // does not change once it is set
}

// stoppedFor returns the cgroup that an earlier check has found full, or nil.
func (g *memoryGuard) stoppedFor() *containerUsage {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.full
}

// check reads the cgroups, and returns the first that has had only its reserve left, or nil.
func (g *memoryGuard) check() *containerUsage {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.containers {
		if g.full == nil && c.isFull() {
			g.full = new(*c)
		}
	}
	return g.full
}

// room reads the cgroups, and returns how many more connections a run may open that has so many already.
func (g *memoryGuard) room(connections int) int {
	if g.check() != nil {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	room := math.MaxInt
	for _, c := range g.containers {
		room = min(room, c.room(connections))
	}
	return room
}

// watch returns a context that ends when a cgroup is full. Another goroutine checks that until stop is called.
func (g *memoryGuard) watch(ctx context.Context) (_ context.Context, stop func()) {
	if len(g.containers) == 0 {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for wait.Sleep(ctx, memoryCheckEvery) == nil {
			if g.check() != nil {
				cancel()
			}
		}
	})
	return ctx, func() {
		cancel()
		watcher.Wait()
	}
}
