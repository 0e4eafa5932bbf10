package connbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
)

// ErrEviction is wrapped by the error of a run that [Options.RefuseEviction] stopped before it loaded the target. Its
// text ends with what would let the run start.
var ErrEviction = errors.New("the broker could disconnect other clients")

// evictionFacts is what the check for eviction knows about a target.
type evictionFacts struct {
	limits *Limits           // nil if the target's configs could not be read
	unread error             // why they could not
	others *otherConnections // before the run; counted only if the run could evict them
}

// readEvictionFacts takes the results of [Control.Limits]. At an address that no broker advertises, it uses the limits
// of the broker that responds there. A verdict does not use those, because a load balancer may send other connections
// to other brokers.
func readEvictionFacts(ctx context.Context, t *Target, limits *Limits, limitsErr error) evictionFacts {
	cluster, isCluster := t.Control.(*Cluster)
	if unadvertised, ok := errors.AsType[*unadvertisedError](limitsErr); ok && isCluster {
		limits = cluster.limitsOfAny(ctx, unadvertised.brokers)
	}
	facts := evictionFacts{limits: limits, unread: limitsErr}
	if limits != nil && limits.Protected && limits.brokerMax > 0 {
		facts.others = countConnectionsBeforeRun(ctx, t, limits)
	}
	return facts
}

// checkEviction returns an error if the run could make a broker close other clients' connections, or if that is not
// known. If a broker has several listeners, its inter-broker listener admits connections beyond max.connections. The
// broker then closes connections of the other listeners until it is within that limit.
func (r *run) checkEviction() error {
	if !r.options.RefuseEviction {
		return nil
	}
	const risk = "If it is the inter-broker listener and " + MaxConnections +
		" is exceeded, the broker disconnects clients of its other listeners"
	for i := range r.options.Targets {
		name := r.options.Targets[i].Name
		facts := r.eviction[name]
		switch limits := facts.limits; {
		case errors.Is(facts.unread, ErrNoAccess):
			return facts.unread
		case limits == nil:
			return fmt.Errorf("%w: the limits of %s are not known (%w). %s. Grant DESCRIBE_CONFIGS on the cluster",
				ErrEviction, name, cmp.Or(facts.unread, errNotRequested), risk)
		case limits.brokerMax == 0 || len(limits.endpoints) < 2: // such a broker never evicts
		case limits.Listener == "":
			return fmt.Errorf("%w: no listener in its configs matches %s. %s. Use an address that it advertises",
				ErrEviction, name, risk)
		case limits.Protected:
			if why := facts.evictionReason(r.mostConnectionsTo(limits.broker.node)); why != "" {
				return fmt.Errorf("%w: %s is its inter-broker listener %s, which admits connections beyond %s=%.0f. "+
					"For each one beyond it, the broker closes a connection of another listener. %s. Use another listener",
					ErrEviction, name, limits.Listener, MaxConnections, limits.brokerMax, why)
			}
		}
	}
	return nil
}

var errNotRequested = errors.New("they were not requested")

// mostConnectionsTo returns the most connections that the run may hold to a broker. Several targets may be that broker.
func (r *run) mostConnectionsTo(node int32) float64 {
	o := r.options
	if o.AtLimit && lowestLimit(r.result.Limits, CreationRate) != nil {
		return math.Inf(1) // the measurement of a rate opens as many as the broker admits
	}
	most := max(slices.Max(o.Steps), o.WarmUp)
	perTarget := math.Ceil(float64(most) / float64(len(o.Targets)))
	sum := 0.0
	for name := range r.targets {
		if limits := r.eviction[name].limits; limits != nil && limits.broker.node == node {
			sum += perTarget
		}
	}
	return sum
}

// evictionReason says why so many more connections to the inter-broker listener can evict other clients, or returns ""
// if they cannot.
func (f evictionFacts) evictionReason(connections float64) string {
	if f.others == nil {
		return "Its connections cannot be counted from here"
	}
	onListener := f.others.count(f.limits.Listener)
	evictable := f.others.count("") - onListener
	admitted := float64(onListener) + connections
	if limit := lowestLimit(f.limits.Apply, MaxConnections); limit != nil {
		admitted = min(admitted, limit.Value)
	}
	if total := admitted + float64(evictable); evictable > 0 && total > f.limits.brokerMax {
		return fmt.Sprintf("Connections on its other listeners: %s. With this run it would have up to %s in all",
			number(evictable), number(int(total)))
	}
	return ""
}
