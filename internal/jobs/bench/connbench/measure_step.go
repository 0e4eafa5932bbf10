package connbench

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// latencies are the histograms that the workers have collected since they were last asked.
type latencies = map[fleet.Latency]*hdrhistogram.Histogram

// runStep opens connections until there are want of them, and records the step's figures.
func (r *run) runStep(ctx context.Context, want int) (canContinue bool, _ error) {
	before := r.connections()
	if want <= before {
		return true, nil
	}
	if r.room() == 0 {
		return false, nil
	}
	s := stepEvidence{Step: Step{Want: want}}
	err := r.connectStep(ctx, &s)
	if shortage, ok := errors.AsType[*machine.Shortage](err); ok { // a worker checks this before its first socket
		r.clientShortage = shortage
		return false, nil
	}
	if err != nil {
		return false, err
	}
	histograms, err := r.workers.Latencies()
	if err != nil {
		return false, err
	}
	s.setLatencies(histograms)
	if err := r.countHandshakes(&s.Step); err != nil {
		return false, err
	}
	r.measureIdle(ctx, &s.Step)
	holdErr := r.hold(ctx, &s, histograms[fleet.RequestLatency])
	if err := errors.Join(holdErr, r.addLaterWorkerLoads(&s.Step)); err != nil {
		return false, err
	}
	r.steps = append(r.steps, s)
	r.result.Steps = append(r.result.Steps, s.Step)

	tooSlow := s.exceeds(r.options.MaxLatency) || s.pausedWorker(r.options.Timeout) != nil
	return s.complete() && !tooSlow && r.hasMemory(), nil
}

// connectStep opens the clients of a step, and fills in its counts, its duration, its CPU usage and the memory right
// afterwards.
func (r *run) connectStep(ctx context.Context, s *stepEvidence) error {
	connectionsBefore := r.connections()
	failedBefore := r.progress().Failed
	if err := r.startWorkersFor(ctx, s.Want-connectionsBefore); err != nil { // before the step's time begins
		return err
	}
	r.startPhase(phaseConnecting, s.Want)
	if _, err := r.takeWorkerLoads(); err != nil { // discards the load before the step
		return err
	}
	overflowsBefore, knownBefore := r.readOverflows()

	var parts []int
	readings, err := r.readCPUDuring(func() (err error) {
		parts, err = r.connect(ctx, s.Want-connectionsBefore, nil)
		return err
	})
	if err != nil {
		return err
	}
	if len(parts) > 1 {
		r.noteUnknown("figures of an unbroken step to %s connections: it ran in %d parts, "+
			"to stay below the target's file descriptor limit or memory limit", number(s.Want), len(parts))
	}
	if asked := min(r.options.Parallel, s.Want-connectionsBefore); len(parts) > 0 && slices.Max(parts) < asked {
		s.ReducedParallel = slices.Max(parts)
	}
	s.connecting = r.connectingSpan(span{readings.first().at, readings.last().at})
	r.batches = append(r.batches, batch{s.connecting, s.Want - connectionsBefore})
	s.Connections = r.connections()
	if r.measuresMemoryAt(s.Connections) {
		s.Storm = r.readMemory(ctx, false)
	}
	s.Failed = r.progress().Failed - failedBefore
	s.New = max(0, s.Connections-connectionsBefore)

	admitting, admitted := r.untilLastAdmission(s, readings)
	s.Seconds = admitting.length().Seconds()
	s.PerSecond = float64(s.New) / s.Seconds
	r.setLiveRate(s.PerSecond)
	s.CPU = admitted.usageSince(readings.first(), s.New)
	s.wholeStep = readings.last().periodSince(readings.first())
	if err := r.addWorkerLoads(s); err != nil {
		return err
	}
	if overflows, known := r.readOverflows(); known && knownBefore {
		s.Overflows = new(overflows - overflowsBefore)
	}
	s.timedPeriods = r.timedPeriods(ctx, readings, admitted)
	return nil
}

// untilLastAdmission returns the part of a step that counts for its rate and its CPU time per connection, and the CPU
// reading at the end of that part. It leaves out the time in which only clients that then failed were waiting.
func (r *run) untilLastAdmission(s *stepEvidence, readings cpuReadings) (span, cpuReading) {
	if s.Failed == 0 || s.New == 0 {
		return s.connecting, readings.last()
	}
	records, _ := r.workers.Records() // after an error, the whole step counts
	last := lastAdmission(records)
	if !last.After(s.connecting.from) {
		last = readings.last().at
	}
	return span{s.connecting.from, last}, readings.atOrAfter(last)
}

// lastAdmission returns when the last client came up, or the zero time if none did.
func lastAdmission(records []fleet.Record) time.Time {
	var last time.Time
	for i := range records {
		rec := &records[i]
		if readyAt := rec.Started.Add(rec.Ready); rec.Ready > 0 && readyAt.After(last) {
			last = readyAt
		}
	}
	return last
}

func (s *stepEvidence) setLatencies(histograms latencies) {
	summarize := func(name fleet.Latency) *report.Latency {
		if h := histograms[name]; h != nil {
			return new(report.NewLatency(string(name), h))
		}
		return nil
	}
	s.Connect = report.Latency{Name: string(fleet.ConnectLatency)}
	if l := summarize(fleet.ConnectLatency); l != nil {
		s.Connect = *l
		s.roundTrip = time.Duration(histograms[fleet.ConnectLatency].Min()) * time.Microsecond
	}
	s.First = report.Latency{Name: string(fleet.FirstLatency)}
	if l := summarize(fleet.FirstLatency); l != nil {
		s.First = *l
	}
	s.TLS = summarize(fleet.TLSLatency)
	s.SASL = summarize(fleet.SASLLatency)
}

// countHandshakes adds the TLS handshakes since the last step to s and to the result.
func (r *run) countHandshakes(s *Step) error {
	if r.result.TLS == nil {
		return nil
	}
	handshakes, err := r.workers.Handshakes()
	for _, h := range handshakes {
		s.Resumed += h.Resumed
	}
	r.result.TLS.Handshakes = fleet.AddHandshakes(r.result.TLS.Handshakes, handshakes...)
	return err
}

// measureIdle adds the cost of the idle connections to a step. It does not disturb a target that is out of memory.
func (r *run) measureIdle(ctx context.Context, s *Step) {
	if r.hasMemory() {
		if r.measuresMemoryAt(s.Connections) {
			s.Settled = r.settledMemory(ctx, phaseSettling)
		}
		s.Listing = r.timeListing(ctx)
	}
	if !r.measuresMemoryAt(s.Connections) && len(r.result.Target.PIDs) > 0 {
		r.noteUnknown("memory below %s connections: add --settle 3s to measure it", number(r.options.MemoryFrom))
	}
	sinceBaseline := s.Connections - r.probes.count() // the probes connected before the baseline
	s.setBytesPerConnection(r.result.Baseline, sinceBaseline)
	if s.Settled != nil && s.Settled.Kernel != nil && s.KernelBytes == nil {
		r.noteUnknown("kernel memory per connection: other programs opened or closed sockets meanwhile")
	}
}

// readOverflows returns the count of accept queue overflows in the network namespace of the first target's process.
func (r *run) readOverflows() (overflows int64, known bool) {
	pids := r.result.Target.PIDs
	if len(pids) == 0 || r.isProxied() {
		return 0, false
	}
	overflows, _, err := proc.PID(pids[0]).Overflows()
	if err != nil {
		r.noteUnknown("accept queue overflows: %v", err)
	}
	return overflows, err == nil
}

// timeListing requests the list of the first target's connections. It returns nil if the target gives none.
func (r *run) timeListing(ctx context.Context) *Listing {
	control := r.options.Targets[0].Control
	if control == nil {
		return nil
	}
	r.lastCall = 0
	start := time.Now()
	rows, err := control.List(ctx)
	latency := time.Since(start)
	if err != nil {
		r.noteUnknown("time to list the connections: %v", err)
		return nil
	}
	if r.lastCall > 0 { // measured by the worker, so without the way through its pipe
		latency = r.lastCall
	}
	return &Listing{Seconds: latency.Seconds(), Rows: rows}
}
