package connbench

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

const (
	// maxCost is how many descriptors a connection is assumed to take, until costSample connections have shown it.
	maxCost    = 4
	costSample = 16
	// releaseTimeout bounds the wait for a target to close its end of connections.
	releaseTimeout = 3 * time.Second
)

// descriptors are the file descriptors of one of the target's processes, as they were last read.
type descriptors struct {
	pid    proc.PID
	target string  // the name of its first target
	share  float64 // of the run's connections

	idle        int // open before the run
	open, limit int
	cost        float64 // descriptors per connection
}

// reserve is how many descriptors a run leaves free. Apache Kafka keeps none, and exits when it cannot open a file.
func (d *descriptors) reserve() int { return serverconfig.DescriptorReserve(d.limit) }

// read updates the numbers. A process that cannot be read any more has ended, which the verdict reports.
func (d *descriptors) read() {
	if open, limit, err := d.pid.Files(); err == nil {
		d.open = open
		d.limit = limit
	}
}

// room is how many more connections the run may open, of which it holds so many.
func (d *descriptors) room(connections int) int {
	held := float64(connections) * d.share
	if held >= costSample {
		d.cost = min(max(1, float64(d.open-d.idle)/held), maxCost)
	}
	used := max(float64(d.open), float64(d.idle)+held) // a connection in the accept queue has no descriptor yet
	free := max(0, float64(d.limit-d.reserve())-used)
	return int(min(math.Ceil(free/d.cost/d.share), math.MaxInt32))
}

func (d *descriptors) String() string {
	return fmt.Sprintf("the process behind %s (%d) uses %s of its %s file descriptors (ulimit -n), and the last %s are a reserve",
		d.target, d.pid, number(d.open), number(d.limit), number(d.reserve()))
}

// descriptorGuard keeps a run below the descriptor limits of the target's processes. It is not safe for concurrent use.
type descriptorGuard struct {
	processes []*descriptors
	nextCheck time.Time
}

// guardDescriptors reads the target's processes before the run connects to them, and refuses a target without room.
func (r *run) guardDescriptors() error {
	targets := r.o.Targets
	for _, pid := range r.result.Target.PIDs {
		others := func(t Target) bool { return t.PID != pid }
		served := slices.DeleteFunc(slices.Clone(targets), others)
		open, limit, err := proc.PID(pid).Files()
		if err != nil {
			r.unknown("the target's file descriptor limit, which the run may reach: " + err.Error())
			continue
		}
		r.guard.processes = append(r.guard.processes, &descriptors{
			pid: proc.PID(pid), target: served[0].Name, share: float64(len(served)) / float64(len(targets)),
			idle: open, open: open, limit: limit, cost: maxCost,
		})
	}
	if room, fullest := r.guard.room(0); room == 0 {
		return fmt.Errorf("no room for connections: %s. Raise that limit", fullest)
	}
	return nil
}

// room is how many more connections the run may open, of which it holds so many, and the process that allows the fewest.
func (g *descriptorGuard) room(connections int) (room int, fullest *descriptors) {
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

// overrun returns a process that has used half of its reserve, or nil. That takes descriptors which the run did not plan for.
func (g *descriptorGuard) overrun() *descriptors {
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
	const pause = 20                            // times the reading, which before Linux 6.2 lists every descriptor
	const longestPause = 500 * time.Millisecond // a reading also takes long if this process was preempted
	g.nextCheck = time.Now().Add(min(pause*time.Since(start), longestPause))
	return nil
}

// awaitRelease waits until the processes have closed the connections that the run has closed, so that those take no room.
func (g *descriptorGuard) awaitRelease(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	holding := func(d *descriptors) bool {
		d.read()
		return d.open > d.idle+d.reserve()/2
	}
	_ = wait.Until(ctx, time.Millisecond, sampleEvery, func() (bool, error) { // after the timeout they count as in use
		return !slices.ContainsFunc(g.processes, holding), nil
	})
}

// stoppedShort is the verdict of a run that opened no more connections because of d.
func stoppedShort(up int, d *descriptors) Verdict {
	return Verdict{
		Kind: EndFiles, Connections: up, Side: "target", Certain: true,
		Text: fmt.Sprintf("stopped at %s connections: %s. Raise that limit to measure more", number(up), d),
	}
}
