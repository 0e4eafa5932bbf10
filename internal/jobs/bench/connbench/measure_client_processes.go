package connbench

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort" //nolint:depguard // slices cannot search a range of numbers

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the client processes on this machine: how many fit, when they start, and which of them gets a client.

const (
	maxProcesses = 256

	processThreads = 8 // of a client process
	processFiles   = 4 // that this process opens for each: its pipes and its process
)

// connectionsPerProcess returns how many connections a client process holds under a file descriptor limit.
func connectionsPerProcess(descriptors int64) int {
	const (
		most       = 15000 // keeps garbage collections short
		spareFiles = 400   // file descriptors that are not for connections
	)
	return max(1, min(int(descriptors)-spareFiles, most))
}

// processesFor returns how many client processes hold so many connections.
func processesFor(connections, perProcess int) int { return max(0, connections-1)/perProcess + 1 }

// CheckCapacity returns a [*machine.Shortage] if this machine cannot hold the clients of so many connections, of which
// parallel connect at a time. The error names a count that fits. It does not count the memory of a broker.
func CheckCapacity(connections, parallel int) error {
	limits, err := machine.ReadLimits()
	if err != nil {
		return err
	}
	return checkCapacity(limits, connections, parallel)
}

func checkCapacity(limits machine.Limits, connections, parallel int) error {
	shortage := shortageFor(limits, connections, parallel)
	if shortage == nil {
		return nil
	}
	fits := sort.Search(connections, func(n int) bool { return shortageFor(limits, n+1, parallel) != nil })
	fits -= fits / 20 // so that it still fits when the command is repeated
	shortage.Evidence = fmt.Sprintf("%s connections need %s. This machine can hold %d",
		number(connections), shortage.Evidence, fits)
	return shortage
}

// shortageFor returns what the clients of so many connections would lack, or nil.
func shortageFor(limits machine.Limits, connections, parallel int) *machine.Shortage {
	lacks := func(kind machine.Kind, format string, args ...any) *machine.Shortage {
		return &machine.Shortage{Kind: kind, Evidence: fmt.Sprintf(format, args...)}
	}
	processes := int64(processesFor(connections, connectionsPerProcess(limits.Descriptors)))
	mostProcesses := min(maxProcesses, limits.Descriptors/processFiles)
	handshakes := int64(min(parallel, connections))
	memory := int64(connections)*fleet.ClientBytes + handshakes*fleet.HandshakeBytes + processes*fleet.ProcessBytes
	switch {
	case processes > mostProcesses:
		return lacks(machine.Descriptors, "more than %d client processes, with %d file descriptors in each (ulimit -Hn)",
			mostProcesses, limits.Descriptors)
	case memory > limits.Memory:
		return lacks(machine.Memory, "about %s of memory, and %s are available",
			textfmt.Bytes(memory), textfmt.Bytes(limits.Memory))
	case processes*processThreads > limits.Threads:
		return lacks(machine.Threads, "about %d threads, and %d are available", processes*processThreads, limits.Threads)
	}
	return nil
}

// processesFor returns how many client processes hold so many connections on this machine.
func (o *Options) processesFor(connections int) (int, error) {
	if o.PerProcess > 0 {
		return processesFor(connections, o.PerProcess), nil
	}
	limits, err := machine.ReadLimits()
	return processesFor(connections, connectionsPerProcess(limits.Descriptors)), err
}

// growWorkers starts client processes until they can hold so many connections, or until ctx ends. A process outlives
// ctx, because an interrupted run still reads its records.
func (o *Options) growWorkers(ctx context.Context, workers *fleet.Workers, connections int) error {
	processes, err := o.processesFor(connections)
	for err == nil && len(workers.PIDs()) < processes {
		if err = ctx.Err(); err == nil {
			err = workers.Start(o.Worker(context.WithoutCancel(ctx)))
		}
	}
	return err
}

// startWorkersFor starts the client processes that n more clients need, and waits until they are ready.
func (r *run) startWorkersFor(ctx context.Context, n int) error {
	if r.remote != nil {
		return nil
	}
	before := len(r.workers.PIDs())
	err := r.options.growWorkers(ctx, r.workers, r.assignedClients()+n)
	pids := r.workers.PIDs()
	if len(pids) == before {
		return err
	}
	r.mu.Lock()
	r.clientPIDs = pids
	r.mu.Unlock()
	r.result.Load.Processes = len(pids)
	// A process refuses commands about clients until it has had a plan. Its response also shows that it has started up.
	empty := slices.Repeat([]fleet.Plan{{Timeout: r.options.Timeout}}, len(pids))
	r.hasClients = true
	return cmp.Or(err, r.workers.Add(context.WithoutCancel(ctx), empty, nil))
}

// localClientPIDs returns the client processes that the run has started itself. Any goroutine may call it.
func (r *run) localClientPIDs() []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.clientPIDs
}

func (r *run) assignedClients() (sum int) {
	for _, clients := range r.assigned {
		sum += clients
	}
	return sum
}

// assignClients divides n more clients among the workers, so that their totals become as even as they can. It returns
// the part of each. No worker has more clients than one that started before it.
func (r *run) assignClients(n int) []int {
	parts := make([]int, len(r.workers.PIDs()))
	r.assigned = append(r.assigned, make([]int, len(parts)-len(r.assigned))...)
	left := r.assignedClients() + n
	for i := range parts {
		parts[i] = max(0, share(left, len(parts)-i, 0)-r.assigned[i])
		r.assigned[i] += parts[i]
		left -= r.assigned[i]
	}
	return parts
}
