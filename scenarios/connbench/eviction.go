package connbench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
)

// ErrEviction is wrapped by the error of a run that [Options.RefuseEviction] stopped before it loaded the target.
var ErrEviction = errors.New("the broker could disconnect other clients")

// CheckEviction is the check of [Options.RefuseEviction] for a caller that opens the connections itself. It uses o's Targets, Steps
// and Warn.
func CheckEviction(ctx context.Context, o *Options) error {
	r := newRun(o)
	for i := range o.Targets {
		r.known[o.Targets[i].Name] = &known{}
		r.askLimits(ctx, &o.Targets[i])
	}
	if ctx.Err() != nil {
		return ErrInterrupted
	}
	return r.checkEviction()
}

// checkEviction applies Kafka's rule: beside other listeners, the inter-broker listener admits connections beyond max.connections,
// and the broker then closes connections of the other listeners until it is within that limit.
func (r *run) checkEviction() error {
	const risk = "If it is the inter-broker listener and " + MaxConnections + " is exceeded, the broker disconnects clients of its other listeners"
	for i := range r.o.Targets {
		t := &r.o.Targets[i]
		k := r.known[t.Name]
		switch l := k.limits; {
		case l == nil:
			r.o.warn(fmt.Sprintf("the configs of %s could not be read. %s", t.Name, risk))
		case l.brokerMax == 0 || len(l.endpoints) < 2:
		case l.Listener == "":
			r.o.warn(fmt.Sprintf("no listener in the broker's configs matches %s. %s", t.Name, risk))
		case l.Protected:
			if why := k.evicts(r.reach(l)); why != "" {
				return fmt.Errorf("%w: %s is its inter-broker listener %s, which admits connections beyond %s=%.0f. "+
					"For each one beyond it, the broker closes a connection of another listener. %s",
					ErrEviction, t.Name, l.Listener, MaxConnections, l.brokerMax, why)
			}
		}
	}
	return nil
}

func (o *Options) warn(text string) {
	if o.Warn != nil {
		o.Warn(text)
	}
}

// reach is the most connections that the run may hold to the broker that has the limits l. Several targets may be that broker.
func (r *run) reach(l *Limits) float64 {
	if r.o.AtLimit && r.rateLimit() != nil {
		return math.Inf(1) // the check of a rate opens what the broker admits
	}
	each, sum := math.Ceil(float64(max(slices.Max(r.o.Steps), r.o.WarmUp))/float64(len(r.o.Targets))), 0.0
	for _, k := range r.known {
		if k.limits == nil || k.limits.node == l.node {
			sum += each
		}
	}
	return sum
}

// evicts says why n more connections to the inter-broker listener can exceed max.connections at the cost of other clients; "" if
// they cannot. A broker whose connections are unknown may be full already.
func (k *known) evicts(n float64) string {
	if k.others == nil {
		return "Its connections cannot be counted from here, so it may be nearly full"
	}
	own := k.others.on(k.limits.Listener)
	exposed := k.others.on("") - own
	held := float64(own) + n
	for _, l := range k.set(MaxConnections) {
		held = min(held, l.Value)
	}
	if total := held + float64(exposed); exposed > 0 && total > k.limits.brokerMax {
		return fmt.Sprintf("Connections on its other listeners: %s. With this run it would have up to %s in all", number(exposed), number(int(total)))
	}
	return ""
}
