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

// guard is what the check for eviction knows of a target.
type guard struct {
	limits *Limits // nil: its configs could not be read
	others *others // before the run; only counted if the run could evict them
}

// guardOf takes the result of [Control.Limits]. At an address that no broker advertises, it uses the limits of the broker that
// responds there. A verdict does not, because a load balancer may send other connections to other brokers.
func guardOf(ctx context.Context, t *Target, l *Limits, err error) guard {
	c, isCluster := t.Control.(*Cluster)
	if e, ok := errors.AsType[*unadvertisedError](err); ok && isCluster {
		l = c.limitsOfAny(ctx, e.brokers)
	}
	if l != nil && l.Protected && l.brokerMax > 0 {
		return guard{l, othersBefore(ctx, t, l)}
	}
	return guard{limits: l}
}

// checkEviction applies Kafka's rule: beside other listeners, the inter-broker listener admits connections beyond max.connections,
// and the broker then closes connections of the other listeners until it is within that limit.
func (r *run) checkEviction() error {
	const risk = "If it is the inter-broker listener and " + MaxConnections + " is exceeded, the broker disconnects clients of its other listeners"
	for i := range r.o.Targets {
		t := &r.o.Targets[i]
		g := r.known[t.Name].guard
		switch l := g.limits; {
		case l == nil:
			r.o.warn(fmt.Sprintf("the configs of %s could not be read. %s", t.Name, risk))
		case l.brokerMax == 0 || len(l.endpoints) < 2:
		case l.Listener == "":
			r.o.warn(fmt.Sprintf("no listener in the broker's configs matches %s. %s", t.Name, risk))
		case l.Protected:
			if why := g.evicts(r.reach(l)); why != "" {
				return fmt.Errorf("%w: %s is its inter-broker listener %s, which admits connections beyond %s=%.0f. "+
					"For each one beyond it, the broker closes a connection of another listener. %s",
					ErrEviction, t.Name, l.Listener, MaxConnections, l.brokerMax, why)
			}
			if g.others == nil {
				r.o.warn(fmt.Sprintf("the other clients of %s could not be counted. It is the inter-broker listener: "+
					"if %s=%.0f is exceeded, the broker disconnects clients of its other listeners", t.Name, MaxConnections, l.brokerMax))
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
		if k.guard.limits == nil || k.guard.limits.broker.node == l.broker.node {
			sum += each
		}
	}
	return sum
}

// evicts says why n more connections to the inter-broker listener can exceed max.connections at the cost of other clients; "" if
// they cannot. Where the broker's connections are unknown, the limit is within reach from a tenth of it.
func (g guard) evicts(n float64) string {
	if g.others == nil {
		if 10*n < g.limits.brokerMax {
			return ""
		}
		return "Its connections cannot be counted from here, and this run may open a tenth of that limit or more"
	}
	own := g.others.on(g.limits.Listener)
	exposed := g.others.on("") - own
	held := float64(own) + n
	for _, l := range g.limits.Apply {
		if l.Name == MaxConnections {
			held = min(held, l.Value)
		}
	}
	if total := held + float64(exposed); exposed > 0 && total > g.limits.brokerMax {
		return fmt.Sprintf("Connections on its other listeners: %s. With this run it would have up to %s in all", number(exposed), number(int(total)))
	}
	return ""
}
