package quota

import "time"

// listener holds the counts and rates of one listener. Its slots keep pointing to it until they are released, even if
// the listener is removed or replaced.
type listener struct {
	quota   *Connections
	name    string
	tls     bool
	removed bool
	limits  ListenerConfig
	count   int

	creationRate rate
	// throttleTime averages the delays from the broker's and the listener's rate limits. ipThrottleTime averages those
	// from the per-IP rate quotas.
	throttleTime, ipThrottleTime average
	blocked                      meter
}

// AddListener registers a listener. tls is true if it uses TLS, with or without SASL. An existing listener with the
// same name is removed first.
func (q *Connections) AddListener(name string, tls bool) {
	q.beginUpdate()
	defer q.endUpdate()
	q.removeListenerLocked(name)
	l := &listener{quota: q, name: name, tls: tls, limits: q.config.listener(name)}
	l.blocked.start = time.Now()
	q.listeners[name] = l
	q.admitWaiters()
}

// RemoveListener removes a listener. Connections that wait on it get [ErrNoListener]. Its open connections still count
// towards the broker-wide, TLS and per-IP limits until their slots are released.
func (q *Connections) RemoveListener(name string) {
	q.beginUpdate()
	defer q.endUpdate()
	q.removeListenerLocked(name)
	q.admitWaiters()
}

// removeListenerLocked removes the named listener, if it exists, and fails the connections that wait on it. q.mu must
// be held.
func (q *Connections) removeListenerLocked(name string) {
	l, ok := q.listeners[name]
	if !ok {
		return
	}
	l.removed = true
	delete(q.listeners, name)
	q.failWaitersOf(l)
}

// isProtected reports whether l is exempt from the broker-wide limits. As in Kafka, that is true of the inter-broker
// listener, but only while there is another listener for clients to use.
func (q *Connections) isProtected(l *listener) bool {
	return l.name == q.config.InterBroker && len(q.listeners) > 1
}

// blockingLimit returns the limit that leaves no free slot on l, or [None] if a slot is free.
func (q *Connections) blockingLimit(l *listener) Limit {
	switch {
	case l.count >= l.limits.MaxConnections:
		return ListenerMaxConnections
	case q.isProtected(l):
		return None
	case q.total >= q.config.MaxConnections:
		return MaxConnections
	case l.tls && q.ssl >= q.config.MaxSSLConnections:
		return MaxSSLConnections
	default:
		return None
	}
}

// Blocked adds d to the blocked time of the listener's acceptor. It is for waits that no limit caused, when the queues
// of all network loops were full.
func (q *Connections) Blocked(name string, d time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if l := q.listeners[name]; l != nil {
		l.blocked.mark(d, time.Now())
	}
}
