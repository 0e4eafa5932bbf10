package plan

import (
	"fmt"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// planOfBrokers plans a scenario for brokers with a config, whose second step is given.
func planOfBrokers(t *testing.T, brokers int, config, step string) *Plan {
	t.Helper()
	lab, err := topology.Parse("s.yaml", fmt.Appendf(nil, `name: s
brokers: %d
defaults: {broker: {config: {%s}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {a: {count: 1}}
steps: [{connect: a, until: {connected: 1}}, {%s}]
`, brokers, config, step))
	if err != nil {
		t.Fatal(err)
	}
	p, err := New("s.yaml", lab, Flags{})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestManyBrokersGetALongerSessionUnlessTheFileCouldDependOnIt(t *testing.T) {
	for name, c := range map[string]struct {
		brokers            int
		config, step, want string
	}{
		"few brokers":      {6, "", "for: 1s", ""},
		"many brokers":     {30, "", "for: 1s", "45000"},
		"a killed broker":  {30, "", "kill: broker2", ""},
		"a paused engine":  {30, "", "pause: engine", ""},
		"a cut":            {30, "", "cut: [broker2, engine]", ""},
		"a cut of clients": {30, "", "cut: [dc, broker2]", "45000"},
		"a program":        {30, "", "exec: {in: dc, cmd: [date]}", ""},
		"its own session":  {30, sessionKey + ": 3000", "for: 1s", "3000"},
		"its own interval": {30, heartbeatKey + ": 500", "for: 1s", ""},
	} {
		p := planOfBrokers(t, c.brokers, c.config, c.step)
		for _, broker := range p.Lab.ClientBrokers() {
			if got := p.Lab.NodeNamed(broker).Config[sessionKey]; got != c.want {
				t.Errorf("%s: session of %s = %q, want %q", name, broker, got, c.want)
			}
		}
	}
}

func TestTheRunnerAsksManyBrokersLessOftenUnlessOneMayCloseItsConnection(t *testing.T) {
	for name, c := range map[string]struct {
		brokers      int
		config, step string
		want         time.Duration
	}{
		"few brokers":          {6, "", "for: 1s", quickKeepAlive},
		"many brokers":         {30, "", "for: 1s", 5 * quickKeepAlive},
		"a long idle timeout":  {30, "connections.max.idle.ms: 7200000", "for: 1s", 5 * quickKeepAlive},
		"a short idle timeout": {30, "connections.max.idle.ms: 1000", "for: 1s", quickKeepAlive},
		"a killed broker":      {30, "", "kill: broker2", quickKeepAlive},
	} {
		if got := planOfBrokers(t, c.brokers, c.config, c.step).KeepAlive("broker1"); got != c.want {
			t.Errorf("%s: KeepAlive() = %v, want %v", name, got, c.want)
		}
	}
}
