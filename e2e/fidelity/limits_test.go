package fidelity

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// limitProperties returns the listeners and other common properties for the cases about limits, followed by
// extraProperties. PLAINTEXT is the inter-broker listener, and the control connection uses it too.
func limitProperties(extraProperties ...string) []string {
	listeners, protocols := []string{"PLAINTEXT://127.0.0.1:0"}, []string{"PLAINTEXT:PLAINTEXT", "NEW:PLAINTEXT"}
	for _, l := range []string{
		"EXT", "TWO", "THREE", "ZERO", "R1", "R2", "R3", "SSL", "SASL_PLAINTEXT", "SASL_SSL", "V6://[::1]", "ANY://[::]",
	} {
		name, host, found := strings.Cut(l, "://")
		if !found {
			host = "127.0.0.1"
		}
		protocol := name
		if !strings.HasPrefix(name, "S") { // only the SSL and SASL listeners are named after their protocols
			protocol = "PLAINTEXT"
		}
		listeners = append(listeners, name+"://"+host+":0")
		protocols = append(protocols, name+":"+protocol)
	}
	return append([]string{
		"listeners=" + strings.Join(listeners, ","), "listener.security.protocol.map=" + strings.Join(protocols, ","),
		"inter.broker.listener.name=PLAINTEXT", "advertised.listeners=PLAINTEXT://127.0.0.1:9", "authorizer.class.name=", "super.users=", "num.network.threads=1",
	}, extraProperties...)
}

// TestLimits compares connection limits and rates: which connections wait, which are closed, and how. Its cases run one
// after another, because they measure time and most limits apply to a whole broker.
func TestLimits(t *testing.T) {
	kit.Long(t, "it waits at limits for minutes")
	needKafka(t)
	for name, group := range map[string]struct {
		properties []string
		cases      []limitCase
	}{
		"places": {
			limitProperties(metricsListenerProperty(t), "listener.name.zero.max.connections=0", "listener.name.three.max.connections=3"),
			slices.Concat(slotCases(), addressCases(), unfinishedCases(), metricCases()),
		},
		"rates": {rateProperties(), rateCases()},
		"idle":  {idleProperties(), idleCases()},
		"life":  {lifecycleProperties(), lifecycleCases()},
	} {
		t.Run(name, func(t *testing.T) { runLimits(t, newPair(t, group.properties...), group.cases) })
	}
}
