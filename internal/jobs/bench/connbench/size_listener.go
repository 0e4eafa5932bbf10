package connbench

import (
	"context"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// readListener finds the config that limits the target's listener, and who else uses that listener.
func (m *sizeMeter) readListener(ctx context.Context) {
	m.size.Key = m.limitKey(ctx)
	target := &m.options.Targets[0]
	limits := m.targets[target.Name].limits
	if m.size.Key != MaxSSLConnections {
		m.isInterBroker = m.options.InterBroker || mayBeInterBroker(limits)
	}
	if m.options.StandIn {
		m.ownConfigs = describedConfigs(m.options.Original)
	} else if limits != nil {
		m.ownConfigs = limits.configs
	}
	others := countOtherSockets(target, limits, nil)
	if others == nil {
		m.noteUnknown("how many connections the broker already has")
		return
	}
	m.evidence.Connected = others.count(limits.Listener)
	if m.isJava {
		m.evidence.Connected = others.count("") // all listeners share the heap
	}
	m.size.Connected = new(m.evidence.Connected)
	for _, name := range limits.configs.tlsClientListeners() {
		m.size.ConnectedTLS += others.count(name)
	}
	m.evidence.ConnectedTLS = m.size.ConnectedTLS
}

// mayBeInterBroker reports whether other brokers may use the listener that has these limits, which are nil if they were
// not read.
func mayBeInterBroker(limits *Limits) bool {
	if limits == nil {
		return true
	}
	isOnlyListener := len(limits.endpoints) == 1
	return limits.Protected || isOnlyListener
}

// limitKey returns the config that limits the target's TLS connections.
func (m *sizeMeter) limitKey(ctx context.Context) string {
	c, ok := m.options.Targets[0].Control.(*Cluster)
	if !ok {
		return MaxSSLConnections
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch listeners := m.result.Target.Listeners; {
	case c.isBrokerlab(ctx):
		return MaxSSLConnections
	case len(listeners) == 0:
		return MaxConnections
	default:
		return serverconfig.Prefix(listeners[0]) + MaxConnections
	}
}
