package kernelsource

import (
	"context"

	"github.com/brokerlab/brokerlab/broker"
)

// Counts is [Observer.Report] for a caller that knows the program to be in the observed network namespace: a port without a listener
// has exactly no connections.
func (o *Observer) Counts(ctx context.Context) (broker.KernelReport, error) {
	return o.source.Report(ctx)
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
