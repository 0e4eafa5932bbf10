package connbench

import (
	"context"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// shortestRound is the least time for which active clients are watched at the end of a step.
const shortestRound = time.Second

// hold ends a step. It watches a round of requests of active clients, and counts the clients that failed after the last
// one had connected. whileConnecting holds the latencies of the step's earlier requests, and may be nil.
func (r *run) hold(ctx context.Context, s *stepEvidence, whileConnecting *hdrhistogram.Histogram) error {
	if r.targetFailed() {
		return nil // the step keeps the connections that the target had
	}
	activity, err := r.workers.Activity(true)
	if err != nil {
		return err
	}
	if r.options.Clients.active() {
		start := r.readCPU()
		round, err := r.awaitRound(ctx, activity.Progress.Failed)
		if err != nil || r.memoryGuard.stoppedFor() != nil { // a round that the guard has cut says nothing
			return err
		}
		if r.usesThisMachine() {
			s.timedPeriods = append(s.timedPeriods, r.readCPU().periodSince(start))
		}
		activity.Extend(round)
		latency, err := r.takeRequestLatency(whileConnecting)
		if err != nil {
			return err
		}
		s.Requests = newRequests(activity, round, latency)
	}
	s.Failed += activity.Progress.Failed - r.progress().Failed
	r.mu.Lock()
	r.workerProgress = activity.Progress
	r.mu.Unlock()
	s.Connections = r.connections()
	return nil
}

// awaitRound returns the activity until each active client has had a response, another client has failed, or the
// responses are overdue. failedBefore is the number of clients that had failed before the round.
func (r *run) awaitRound(ctx context.Context, failedBefore int) (*fleet.Activity, error) {
	r.startPhase(phaseRequests, 0)
	start := time.Now()
	longestRound := shortestRound + r.options.Clients.Every + r.options.Timeout
	round := &fleet.Activity{}
	for {
		interrupted := wait.Sleep(ctx, sampleEvery) != nil
		latest, err := r.workers.Activity(false)
		if err != nil {
			return nil, err
		}
		round.Extend(latest)
		allAnswered := round.Unanswered == 0 && time.Since(start) >= shortestRound
		clientFailed := round.Progress.Failed > failedBefore
		if interrupted || allAnswered || clientFailed || time.Since(start) > longestRound {
			return round, nil //nolint:nilerr // the verdict reports an interrupt
		}
	}
}

// takeRequestLatency returns the workers' new request latencies together with the earlier ones, which may be nil.
func (r *run) takeRequestLatency(earlier *hdrhistogram.Histogram) (report.Latency, error) {
	histograms, err := r.workers.Latencies()
	merged := fleet.NewHistogram()
	for _, h := range []*hdrhistogram.Histogram{earlier, histograms[fleet.RequestLatency]} {
		if h != nil {
			merged.Merge(h)
		}
	}
	return report.NewLatency(string(fleet.RequestLatency), merged), err
}
