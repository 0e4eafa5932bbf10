package quota

import (
	"net/netip"
	"slices"
	"time"
)

// Forecast describes what would happen to a connection that arrived now, if nothing else changed. The zero value means
// that it would be admitted immediately. Connections ahead of it are ignored: both one that is already waiting
// ([ListenerState.Waiting]) and those in the accept queue.
type Forecast struct {
	Delay   time.Duration // delay that the broker's or the listener's rate limit would impose
	Rate    Limit         // the limit that imposes Delay
	Slot    Limit         // the limit that leaves no free slot; None if a slot is free
	IPDelay time.Duration // how long the per-IP rate quota would hold the socket before it is closed
	TooMany bool          // the address is at its maximum, so the socket would be closed immediately
}

// Forecast predicts what [Connections.Acquire] would do with a connection from addr. It records nothing, so it does not
// affect real connections. It returns [ErrNoListener] for an unknown listener.
func (q *Connections) Forecast(name string, addr netip.Addr) (Forecast, error) {
	addr = canonical(addr)
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.listeners[name]
	if l == nil {
		return Forecast{}, ErrNoListener
	}
	nowMs := q.millisSinceStart(time.Now())
	forecast := Forecast{Slot: q.blockingLimit(l)}
	if !q.isProtected(l) {
		forecast.Delay = q.creationRate.predictThrottle(q.window, q.config.CreationRate, nowMs)
		if forecast.Delay > 0 {
			forecast.Rate = ConnectionRate
		}
	}
	listenerDelay := l.creationRate.predictThrottle(q.window, l.limits.CreationRate, nowMs)
	if listenerDelay > forecast.Delay {
		forecast.Delay, forecast.Rate = listenerDelay, ListenerConnectionRate
	}
	connected := 0
	var ipRate rate
	if e := q.ips.entries[addr]; e != nil {
		connected = e.count
		if e.sensor != nil {
			ipRate = e.sensor.rate
		}
	}
	if limit, _ := q.ips.rateLimit(addr); limit != Unlimited {
		forecast.IPDelay = ipRate.predictThrottle(q.window, limit, nowMs)
	}
	limit, _ := q.config.maxForIP(addr)
	forecast.TooMany = connected >= limit
	return forecast, nil
}

// predictThrottle returns the delay that throttle would return, without recording an event.
func (r *rate) predictThrottle(w window, limit int, nowMs int64) time.Duration {
	if limit == Unlimited {
		return 0
	}
	clone := rate{sampledStat{ring: slices.Clone(r.ring), current: r.current}}
	return clone.throttle(w, limit, nowMs)
}
