package connbench

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// gatherTimeout bounds the wait for workers, and for the end of another run on their topic.
const gatherTimeout = time.Minute

// WorkerInfo is one of the fleet workers that made a run's load.
type WorkerInfo struct {
	Name  string `json:"name"`
	CPUs  int    `json:"cpus"`            // that it may use
	Local bool   `json:"local,omitempty"` // it ran on the coordinator's machine
}

// remote is the coordinator of a run with [Options.Workers].
type remote struct {
	coordinator *crew.Coordinator
	status      []fleet.Status // the latest of each worker
}

// gather gives one assignment to each worker that waits on the topic.
func (r *run) gather(ctx context.Context) error {
	r.doing("waiting for workers", 0)
	bounded, cancel := context.WithTimeoutCause(ctx, gatherTimeout, fmt.Errorf("waited for %v", gatherTimeout))
	defer cancel()
	c, err := crew.Gather(bounded, *r.o.Workers, 1)
	if err == nil {
		r.remote = &remote{coordinator: c}
		err = r.assign(bounded)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = ErrInterrupted
	default:
		err = fmt.Errorf("workers of topic %s: %w", r.o.Workers.Topic, err)
	}
	if r.workers != nil {
		_ = r.workers.Close() //nolint:contextcheck // it bounds itself, and err says why the run ends
	}
	r.remote.close() //nolint:contextcheck // it bounds itself
	return err
}

func (r *run) assign(ctx context.Context) error {
	c := r.remote.coordinator
	waiting := len(c.Workers())
	workers, names, err := c.Give(ctx, min(waiting, c.Shares()))
	if err != nil {
		return err
	}
	r.workers = workers
	const exchanges = 3 // each makes the conversion of the workers' clocks more exact
	for range exchanges {
		r.remote.status, err = workers.Status()
		if err != nil {
			return fmt.Errorf("read their status (each must run this release of brokerlab): %w", err)
		}
	}
	machine, err := proc.BootID()
	if err != nil {
		return err
	}
	network, err := proc.PID(os.Getpid()).Network()
	if err != nil {
		return err
	}
	for i, s := range r.remote.status {
		w := WorkerInfo{Name: textfmt.Printable(names[i]), CPUs: s.Allowed, Local: s.Machine == machine}
		if err := r.o.checkPlace(w, w.Local && s.Network == network); err != nil {
			return err
		}
		r.result.Workers = append(r.result.Workers, w)
	}
	r.result.Load.Remote = true
	r.result.Load.Processes = len(names)
	r.unknown("CPU usage of the clients over time: workers report it once for each step")
	if unused := waiting - len(names); unused > 0 {
		r.o.warn(fmt.Sprintf("%s got no clients: topic %s has only %d partitions", textfmt.Plural(unused, "worker"), c.Topic, c.Shares()))
	}
	return nil
}

// checkPlace refuses a worker for which the run's addresses mean something else than here. It could load another broker.
func (o *Options) checkPlace(w WorkerInfo, sameNetwork bool) error {
	inLab := slices.ContainsFunc(o.Sources, func(s fleet.SourceSpec) bool { return s.Namespace != "" })
	loopback := slices.ContainsFunc(o.Targets, func(t Target) bool {
		return t.Addr.Addr().IsLoopback() || t.Addr.Addr().IsUnspecified()
	})
	switch {
	case sameNetwork, inLab && w.Local:
		return nil
	case inLab:
		return fmt.Errorf("worker %s is on another machine and cannot enter this machine's lab: use --bootstrap-server", w.Name)
	case loopback:
		return fmt.Errorf("worker %s does not share this process's loopback: give an address of the broker that all workers can reach", w.Name)
	case len(o.Sources) > 0:
		return fmt.Errorf("worker %s does not have this machine's addresses: leave out --source", w.Name)
	}
	return nil
}

// close lets the next run use the workers. c may be nil.
func (c *remote) close() {
	if c != nil {
		c.coordinator.Close()
	}
}

// opened is when clients were being opened, within a period that the coordinator spent on it.
func (r *run) opened(within span) span {
	from, to := r.workers.Opened(within.from)
	if from.IsZero() {
		return within
	}
	return span{from, to}
}

// clientPIDs are the client processes whose CPU time can be read here.
func (r *run) clientPIDs() []int {
	if r.remote != nil {
		return nil
	}
	return r.workers.PIDs()
}

// describeWorkers has a line for a run with fleet workers.
func (r *Result) describeWorkers() []string {
	if len(r.Workers) == 0 {
		return nil
	}
	all := make([]string, len(r.Workers))
	for i, w := range r.Workers {
		all[i] = fmt.Sprintf("%s (%s)", w.Name, textfmt.Plural(w.CPUs, "CPU"))
	}
	return []string{"workers: " + strings.Join(all, ", ")}
}
