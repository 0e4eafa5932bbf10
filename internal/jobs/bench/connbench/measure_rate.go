package connbench

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench/internal/raterule"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// rateClients is the number of clients that connect at one time while a rate is measured.
const rateClients = 8

// rateToMeasure returns the lowest creation rate of the broker and the listener, or else the first per-IP rate. It
// returns nil if no rate is set.
func (r *run) rateToMeasure() *LimitValue {
	limits := r.result.Limits
	if lowest := lowestLimit(limits, CreationRate); lowest != nil {
		return lowest
	}
	if i := slices.IndexFunc(limits, func(l LimitValue) bool { return l.Name == IPCreationRate }); i >= 0 {
		return &limits[i]
	}
	return nil
}

// measureRate empties the quota windows, and then lets clients reconnect without a pause for twice the length of all
// windows. It compares their admissions with Kafka's rule.
func (r *run) measureRate(ctx context.Context, limit *LimitValue) (*RateAccuracy, error) {
	allWindows := time.Duration(r.windows.Samples) * r.windows.Size
	if err := r.closeAll(); err != nil { // the steps' clients may hold all slots
		return nil, err
	}
	if err := r.awaitEmptyWindows(ctx, allWindows); err != nil {
		return nil, err
	}
	r.startPhase("measuring the rate", 0)
	seconds := int(math.Ceil(2 * allWindows.Seconds()))
	duration := time.Duration(seconds) * time.Second
	churn, err := r.churn(ctx, duration, limit)
	if err != nil {
		return nil, err
	}

	rule := r.windows.rule(limit.Value)
	simulate := rule.SimulateListener
	if limit.Name == IPCreationRate {
		simulate = rule.SimulateAddress
	}
	predicted := simulate(raterule.Clients{Count: rateClients, Latency: churn.lowestLatency, Duration: duration})
	a := &RateAccuracy{
		Limit: *limit, Clients: rateClients, Seconds: seconds, Refused: churn.refused,
		Admitted:  raterule.PerSecond(churn.admissions, seconds),
		Predicted: raterule.PerSecond(predicted, seconds),
	}
	for i := range seconds {
		a.Sum += a.Admitted[i]
		a.SumPredicted += a.Predicted[i]
	}
	a.Mean = float64(a.Sum) / float64(seconds)
	if a.SumPredicted > 0 {
		a.Deviation = float64(a.Sum-a.SumPredicted) / float64(a.SumPredicted)
	}
	return a, nil
}

// awaitEmptyWindows waits until no earlier connection counts toward a rate. Clients that timed out in the last step are
// still in the accept queue, and count when they are accepted. A response to a new client shows that they have been.
func (r *run) awaitEmptyWindows(ctx context.Context, allWindows time.Duration) error {
	r.startPhase("waiting for the quota windows to expire", 0)
	plan, err := r.localPlan(1)
	if err != nil {
		return err
	}
	if _, err := connectAndClose(ctx, plan, 3*allWindows); err != nil {
		return err
	}
	return wait.Sleep(ctx, allWindows+r.windows.Size)
}

// churnResult describes the connections of [run.churn].
type churnResult struct {
	admissions    []time.Duration // the times of the first responses, since the start
	refused       int             // connections that were closed without a response
	lowestLatency time.Duration   // of a first response
}

// churn lets [rateClients] clients connect, get a response and close, over and over for a duration.
func (r *run) churn(ctx context.Context, duration time.Duration, limit *LimitValue) (*churnResult, error) {
	plan, err := r.localPlan(1)
	if err != nil {
		return nil, err
	}
	// A quota for one address is measured from that address, unless the clients are in a lab's namespace.
	g := &plan.Groups[0]
	inLab := g.From != nil && g.From.Namespace != ""
	if addr := limit.hostAddr(); addr.IsValid() && !inLab {
		g.Source = fleet.Loopback(netip.PrefixFrom(addr, addr.BitLen()))
	}
	// A client may wait one window for each of the others. None must time out, because it would still count.
	timeout := r.options.Timeout + 2*rateClients*r.windows.Size

	ctx, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	start := time.Now()
	records := make([][]fleet.Record, rateClients)
	errs := make([]error, rateClients)
	var clients sync.WaitGroup
	for i := range rateClients {
		clients.Go(func() {
			for ctx.Err() == nil && errs[i] == nil {
				var attempt []fleet.Record
				attempt, errs[i] = connectAndClose(ctx, plan, timeout)
				records[i] = append(records[i], attempt...)
			}
		})
	}
	clients.Wait()

	result := &churnResult{lowestLatency: duration}
	all := slices.Concat(records...)
	for i := range all {
		switch rec := &all[i]; {
		case rec.First > 0:
			result.admissions = append(result.admissions, rec.Started.Add(rec.First).Sub(start))
			result.lowestLatency = min(result.lowestLatency, rec.First)
		case wasClosed(rec):
			result.refused++
		}
	}
	return result, errors.Join(errs...)
}

// connectAndClose opens the clients of plan, closes them, and returns their records. The end of ctx is no error.
func connectAndClose(ctx context.Context, plan fleet.Plan, timeout time.Duration) ([]fleet.Record, error) {
	f, err := fleet.New(timeout)
	if err != nil {
		return nil, err
	}
	err = f.Add(ctx, plan)
	if ctx.Err() != nil {
		err = nil
	}
	records := f.Records()
	return records, errors.Join(err, f.Close())
}
