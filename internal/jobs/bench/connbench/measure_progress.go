package connbench

import (
	"context"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/proc"
)

// sampleEvery is the time between two samples.
const sampleEvery = 250 * time.Millisecond

// startPhase records the start of a phase, and reports it to [Options.Watch]. want is the number of connections that
// the phase is to reach, or 0.
func (r *run) startPhase(name string, want int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	connections := r.workerProgress.Up + r.probes.count()
	r.result.Phases = append(r.result.Phases, Phase{name, want, time.Since(r.started), connections})
	r.live.Doing = name
	if want > 0 {
		r.live.Want = want
		r.live.PerSecond = 0
	}
	r.reportProgress()
}

func (r *run) setLiveRate(perSecond float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.live.PerSecond = perSecond
}

// reportProgress calls [Options.Watch]. While the sampler runs, the caller must hold r.mu.
func (r *run) reportProgress() {
	r.live.Elapsed = time.Since(r.started)
	if r.options.Watch != nil {
		r.options.Watch(r.live)
	}
}

// startSampling adds samples to the result from another goroutine, until stop is called.
func (r *run) startSampling(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var sampler sync.WaitGroup
	sampler.Go(func() { r.sample(ctx) })
	return func() {
		cancel()
		sampler.Wait()
	}
}

// sample takes samples until ctx ends.
func (r *run) sample(ctx context.Context) {
	targetPIDs := r.result.Target.PIDs
	read := func() cpuReading {
		return cpuReading{at: time.Now(), target: sumCPUTime(targetPIDs), clients: sumCPUTime(r.localClientPIDs())}
	}
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	previous := read()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		current := read()
		usage := current.usageSince(previous, 0)
		previous = current
		r.outOfMemory() // a JVM's counters show only the present, so its watch must read them often
		r.addSample(Sample{
			At:          current.at.Sub(r.started),
			Resident:    sumResident(targetPIDs),
			TargetCores: usage.TargetCores,
			ClientCores: usage.ClientCores,
		}, current.target != unknownCPUTime)
	}
}

// addSample completes s with the clients' counts, adds it to the result, and reports it to [Options.Watch].
func (r *run) addSample(s Sample, targetCoresKnown bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Connections = r.workerProgress.Up + r.probes.count()
	s.Failed = r.workerProgress.Failed
	r.result.Samples = append(r.result.Samples, s)
	r.live.Connections = s.Connections
	r.live.Failed = s.Failed
	r.live.Memory = s.Resident
	r.live.Cores = -1
	if targetCoresKnown {
		r.live.Cores = s.TargetCores
	}
	r.reportProgress()
}

// sumResident returns the resident memory of those processes that can be read.
func sumResident(pids []int) int64 {
	var sum int64
	for _, pid := range pids {
		if m, err := proc.PID(pid).Memory(); err == nil {
			sum += m.Resident
		}
	}
	return sum
}
