package connbench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

const (
	maxProbes        = 16 // connected clients that measure the request latency
	requestsPerProbe = 20
	waitingClients   = 24 // that queue for a slot
	// admissionTimeout limits the wait for a waiting client to get a freed slot.
	admissionTimeout = 10 * time.Second
)

// latencyProbes are the clients in this process that measure the request latency for [Options.AtLimit]. Their
// connections count toward the steps. count and close accept a nil receiver.
type latencyProbes struct {
	fleet  *fleet.Fleet
	before *hdrhistogram.Histogram // the latencies before the first step
}

func (p *latencyProbes) count() int {
	if p == nil {
		return 0
	}
	return p.fleet.UpCount()
}

func (p *latencyProbes) close() error {
	if p == nil {
		return nil
	}
	return p.fleet.Close()
}

// measureLatency sends a series of Metadata requests from each connected probe, and returns their latencies.
func (p *latencyProbes) measureLatency(ctx context.Context) *hdrhistogram.Histogram {
	var mu sync.Mutex // guards histogram
	histogram := fleet.NewHistogram()
	var probes sync.WaitGroup
	connected := p.fleet.Up()
	for i := range connected {
		probes.Go(func() {
			for range requestsPerProbe {
				start := time.Now()
				if _, err := p.fleet.Call(ctx, connected[i].ID, brokersRequest()); err != nil {
					return // the probe counts as lost
				}
				latency := time.Since(start)
				mu.Lock()
				_ = histogram.RecordValue(latency.Microseconds()) // the timeout keeps it in the histogram's range
				mu.Unlock()
			}
		})
	}
	probes.Wait()
	return histogram
}

// openProbes connects the latency probes, and measures the latency of the idle target. The probes take at most half of
// the first step.
func (r *run) openProbes(ctx context.Context) error {
	room := r.room()
	if room == 0 {
		return nil
	}
	n := min(maxProbes, (r.options.Steps[0]+1)/2, room)
	r.startPhase("connecting the latency probes", n)
	f, err := fleet.New(r.options.Timeout)
	if err != nil {
		return err
	}
	plan, err := r.localPlan(n)
	if err == nil {
		err = f.Add(ctx, plan)
	}
	if err == nil {
		err = f.FirstError()
	}
	if err != nil {
		_ = f.Close() // err says why the run ends
		return fmt.Errorf("connect the clients that measure request latency: %w", err)
	}
	probes := &latencyProbes{fleet: f}
	probes.before = probes.measureLatency(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probes = probes
	return nil
}

// measureAtLimit measures the admission of waiting clients if the target is full, and the accuracy of a creation rate
// if one is set. It needs the verdict.
func (r *run) measureAtLimit(ctx context.Context) {
	v := &r.result.Verdict
	a := &AtLimit{Before: report.NewLatency("request inside, before", r.probes.before)}
	mayBeFull := v.Kind == EndUndetermined || (v.Kind == EndLimit && !v.Limit.isRate())
	clientsWait := len(v.Failures) > 0 && v.Failures[0].Outcome == fleet.TimedOut
	if mayBeFull && clientsWait {
		if err := r.measureAdmission(ctx, a); err != nil {
			r.noteUnknown("admission at the limit: %v", err)
		}
	} else {
		a.During = report.NewLatency("request inside, at the end", r.probes.measureLatency(ctx))
	}
	a.Lost = r.probes.fleet.Progress().Failed
	if limit := r.rateToMeasure(); limit != nil {
		var err error
		if a.Rate, err = r.measureRate(ctx, limit); err != nil {
			r.noteUnknown("accuracy of the rate: %v", err)
		}
	}
	r.result.AtLimit = a
}

// measureAdmission queues clients at the full target, frees slots one by one, and records the latencies in a.
func (r *run) measureAdmission(ctx context.Context, a *AtLimit) error {
	r.startPhase("at the limit", 0)
	queue, stop, err := r.startWaitingClients(ctx)
	if err != nil {
		return err
	}
	defer stop()
	// The clients that timed out in the last step are still in the accept queue. One free slot lets them all pass.
	if _, err = closeOne(r.probes.fleet); err != nil {
		return err
	}
	if err := awaitQueue(ctx, queue); err != nil {
		return err
	}
	a.Waiting = queue.Stats().Connected - queue.UpCount()
	a.During = report.NewLatency("request inside, clients waiting", r.probes.measureLatency(ctx))
	histogram := fleet.NewHistogram()
	for range a.Waiting {
		latency, err := r.timeOneAdmission(ctx, queue)
		if err != nil {
			return err
		}
		if latency == 0 {
			a.NotSeen++
		} else {
			_ = histogram.RecordValue(latency.Microseconds()) // the timeout keeps it in the histogram's range
		}
		if a.NotSeen > 1 {
			break
		}
	}
	a.Refused = queue.Progress().Failed
	if histogram.TotalCount() > 0 {
		a.Admission = new(report.NewLatency("slot free to first response", histogram))
	}
	return nil
}

// startWaitingClients connects clients in the background, all at once. stop closes them.
func (r *run) startWaitingClients(ctx context.Context) (queue *fleet.Fleet, stop func(), _ error) {
	plan, err := r.localPlan(waitingClients)
	if err != nil {
		return nil, nil, err
	}
	plan.Parallel = waitingClients
	queue, err = fleet.New(time.Minute)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var connecting sync.WaitGroup
	connecting.Go(func() { _ = queue.Add(ctx, plan) }) // awaitQueue reports clients that did not connect
	return queue, func() {
		cancel()
		connecting.Wait()
		_ = queue.Close() // the measurement is complete
	}, nil
}

// awaitQueue waits until all clients of queue have a TCP connection and one of them was admitted. After a timeout, two
// TCP connections are enough.
func awaitQueue(ctx context.Context, queue *fleet.Fleet) error {
	const fewest = 2
	poll(ctx, 2*admissionTimeout, time.Millisecond, func() bool {
		return queue.UpCount() > 0 && queue.Stats().Connected == waitingClients
	})
	if connected := queue.Stats().Connected; connected < fewest {
		return fmt.Errorf("only %d of %d waiting clients reached the accept queue", connected, waitingClients)
	}
	return nil
}

// closeOne closes one connection of f, and returns the time just before that.
func closeOne(f *fleet.Fleet) (time.Time, error) {
	start := time.Now()
	seen := 0
	closed, err := f.CloseWhere(func(fleet.Record) bool {
		seen++
		return seen == 1
	}, fleet.FIN)
	if err == nil && closed == 0 {
		err = errors.New("no connection is left to close")
	}
	return start, err
}

// timeOneAdmission closes a connection, and returns the time until the next client of queue had its first response. It
// returns 0 if no client had one within [admissionTimeout].
func (r *run) timeOneAdmission(ctx context.Context, queue *fleet.Fleet) (time.Duration, error) {
	upBefore := map[int]bool{}
	admitted := queue.Up()
	for i := range admitted {
		upBefore[admitted[i].ID] = true
	}
	slotHolders := queue // the client that was admitted last makes room for the next
	if len(admitted) == 0 {
		slotHolders = r.probes.fleet
	}
	closedAt, err := closeOne(slotHolders)
	if err != nil {
		return 0, err
	}
	var latency time.Duration
	poll(ctx, admissionTimeout, time.Millisecond, func() bool {
		if queue.UpCount() == 0 {
			return false
		}
		admitted = queue.Up()
		for i := range admitted {
			if rec := &admitted[i]; !upBefore[rec.ID] {
				latency = rec.Started.Add(rec.First).Sub(closedAt)
				return true
			}
		}
		return false
	})
	return latency, nil
}
