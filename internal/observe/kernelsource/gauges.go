package kernelsource

import (
	"context"

	"github.com/brokerlab/brokerlab/broker"
)

// Gauges is [Observer.Counts] with only the ports' connection counts. With eBPF it lists no connections, so its cost does not grow
// with their number.
func (o *Observer) Gauges(ctx context.Context) (broker.KernelReport, error) {
	if r, ok, err := o.source.gauges(); ok || err != nil {
		return r, err
	}
	return o.Counts(ctx)
}

// gauges reads the counter's gauges. ok is false unless they are exact by themselves.
func (v *view) gauges() (r broker.KernelReport, ok bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed || v.poller != nil || len(v.drift) > 0 {
		return r, false, nil
	}
	r.Mode = broker.KernelModeFull
	for _, l := range v.countedFor(v.watched) {
		p, unread := v.hub.counter.Listener(l)
		if unread != nil {
			return r, false, unread
		}
		r.Ports = append(r.Ports, toKernelPort(&p))
	}
	if r.Lost, err = v.hub.counter.Lost(); err != nil {
		return r, false, err
	}
	r.Exactness, r.Why = v.exactness(r.Lost)
	return r, r.Exactness == broker.KernelExact, nil
}
