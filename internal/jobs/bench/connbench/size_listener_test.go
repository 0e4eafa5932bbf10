package connbench

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func TestNoConfigIsOfferedForAListenerThatOtherBrokersMayUse(t *testing.T) {
	two := []serverconfig.Endpoint{{Name: "INTERNAL"}, {Name: "CLIENTS"}}
	for name, c := range map[string]struct {
		limits  *Limits
		configs int
	}{
		"a listener for clients":    {&Limits{Listener: "CLIENTS", endpoints: two}, 1},
		"a broker-wide limit":       {&Limits{endpoints: two}, 1},
		"the inter-broker listener": {&Limits{Listener: "INTERNAL", Protected: true, endpoints: two}, 0},
		"the only listener":         {&Limits{endpoints: two[:1]}, 0},
		"unread configs":            {nil, 0},
	} {
		z := &Size{Key: MaxConnections, Proposal: 10}
		z.offerConfig(mayBeInterBroker(c.limits), brokerConfigs{})
		if len(z.Configs) != c.configs || len(z.Warnings) != 1-c.configs {
			t.Errorf("%s: configs = %v, warnings = %q, want %d configs", name, z.Configs, z.Warnings, c.configs)
		}
	}
}
