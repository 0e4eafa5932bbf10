package connbench

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// A connection is assumed to take maxDescriptorCost file descriptors, until costSample connections have shown its cost.
const (
	maxDescriptorCost = 4
	costSample        = 16
)

// descriptorUsage holds the last reading of the file descriptors of one of the target's processes.
type descriptorUsage struct {
	pid    proc.PID
	target string  // the name of the process's first target
	share  float64 // the fraction of the run's connections that the process gets

	idle        int // open before the run
	open, limit int
	cost        float64 // file descriptors per connection
}

// reserve returns how many file descriptors a run leaves free. Apache Kafka exits when it cannot open a file.
func (d *descriptorUsage) reserve() int { return serverconfig.DescriptorReserve(d.limit) }

// read updates the numbers. They stay as they are if the process has ended, which the verdict reports.
func (d *descriptorUsage) read() {
	if open, limit, err := d.pid.Files(); err == nil {
		d.open = open
		d.limit = limit
	}
}

// room returns how many more connections a run may open that has so many already. It also updates d.cost.
func (d *descriptorUsage) room(connections int) int {
	held := float64(connections) * d.share
	if held >= costSample {
		d.cost = min(max(1, float64(d.open-d.idle)/held), maxDescriptorCost)
	}
	used := max(float64(d.open), float64(d.idle)+held) // a connection in the accept queue has no descriptor yet
	free := max(0, float64(d.limit-d.reserve())-used)
	return connectionsIn(free, d.cost, d.share)
}

func (d *descriptorUsage) String() string {
	return fmt.Sprintf("the process behind %s (%d) uses %s of its %s file descriptors (ulimit -n), "+
		"and the last %s are a reserve", d.target, d.pid, number(d.open), number(d.limit), number(d.reserve()))
}

// descriptorGuard keeps a run below the file descriptor limits of the target's processes. It is not safe for concurrent
// use.
type descriptorGuard struct {
	processes []*descriptorUsage
	nextCheck time.Time
}

// guardDescriptors reads the target's processes before the run connects to them. It returns an error if one has no room
// for connections.
func (r *run) guardDescriptors() error {
	for _, w := range r.watches {
		open, limit, err := proc.PID(w.pid).Files()
		if err != nil {
			r.noteUnknown("the target's file descriptor limit, which the run may reach: %v", err)
			continue
		}
		r.guard.processes = append(r.guard.processes, &descriptorUsage{
			pid: proc.PID(w.pid), target: w.target, share: r.options.shareOf(w.pid),
			idle: open, open: open, limit: limit, cost: maxDescriptorCost,
		})
	}
	if room, fullest := r.guard.room(0); room == 0 {
		return fmt.Errorf("no room for connections: %s. Raise that limit", fullest)
	}
	return nil
}

// guards reports whether the file descriptors of a process could be read.
func (g *descriptorGuard) guards(pid int) bool {
	return slices.ContainsFunc(g.processes, func(d *descriptorUsage) bool { return d.pid == proc.PID(pid) })
}

// room reads the processes again. It returns how many more connections a run may open that has so many already, and the
// process that allows the fewest.
func (g *descriptorGuard) room(connections int) (room int, fullest *descriptorUsage) {
	room = math.MaxInt
	for _, d := range g.processes {
		d.read()
		if n := d.room(connections); n < room {
			room = n
			fullest = d
		}
	}
	return room, fullest
}

// overrun returns a process that has used half of its reserve, or nil. That happens only if the process opens files
// that the run did not plan for.
func (g *descriptorGuard) overrun() *descriptorUsage {
	start := time.Now()
	if start.Before(g.nextCheck) {
		return nil
	}
	for _, d := range g.processes {
		d.read()
		if d.limit-d.open < d.reserve()/2 {
			return d
		}
	}
	// Before Linux 6.2, a reading lists every descriptor, so the pause is a multiple of the reading's duration. The
	// pause is capped, because a reading also takes long if this process was preempted.
	const pauseFactor, longestPause = 20, 500 * time.Millisecond
	g.nextCheck = time.Now().Add(min(pauseFactor*time.Since(start), longestPause))
	return nil
}

// awaitRelease waits until the processes have closed their ends of the connections that the run has closed. After three
// seconds, the remaining descriptors count as in use.
func (g *descriptorGuard) awaitRelease(ctx context.Context) {
	stillOpen := func(d *descriptorUsage) bool {
		d.read()
		return d.open > d.idle+d.reserve()/2
	}
	poll(ctx, 3*time.Second, sampleEvery, func() bool { return !slices.ContainsFunc(g.processes, stillOpen) })
}

// poll calls done until it returns true, or until the timeout. The pause between two calls grows from a millisecond to
// longestPause.
func poll(ctx context.Context, timeout, longestPause time.Duration, done func() bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// The only error is the end of ctx, and callers check their condition again.
	_ = wait.Until(ctx, time.Millisecond, longestPause, func() (bool, error) { return done(), nil })
}
