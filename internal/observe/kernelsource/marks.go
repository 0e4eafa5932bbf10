package kernelsource

import (
	"context"
	"time"

	"github.com/brokerlab/brokerlab/broker"
)

// Counts is [Observer.Report] for a caller that knows the program to be in the observed network namespace: a port without a listener
// has exactly no connections. The counts by client address may be missing.
func (o *Observer) Counts(ctx context.Context) (broker.KernelReport, error) {
	return o.source.report(ctx, false)
}

// VerifyMarks checks for drift, unless that was done recently. With many connections the periodic checks are minutes
// apart, so call it before a high-water mark is taken as a proof. Like them, it cannot check a port on which
// connections open or close meanwhile.
func (o *Observer) VerifyMarks() {
	v := o.source.view
	v.mu.Lock()
	isDue := time.Since(v.driftChecked) > driftInterval
	v.mu.Unlock()
	if isDue {
		v.hub.checkDrift(v)
	}
}

// ResetMarks restarts the high-water marks from what is served now. The socket table has no marks, so there it does nothing.
func (o *Observer) ResetMarks() error {
	v := o.source.view
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.poller != nil {
		return nil
	}
	for _, l := range v.watched {
		if err := v.hub.counter.ResetListenerMarks(l); err != nil {
			return err
		}
	}
	return nil
}
