package plan

import (
	"cmp"
	"maps"
	"slices"
	"testing"
)

const head = "name: s\nsubnets: {dc: {cidr: 10.1.0.0/24}}\nusers: {alice: {password: first}}\n"

func TestEachStepHasTheStateThatEarlierOnesLeft(t *testing.T) {
	p := mustPlan(t, head+`nodes: {b: {kind: broker, config: {max.connections: 9}}}
clients: {a: {count: 1, listener: SASL_SSL, user: alice}}
steps:
  - {connect: a, until: {connected: 1}}
  - config: {b: {max.connections: 5}}
  - pause: b
  - {restart: b, with: {config: {max.connections: 7}}}
  - config: {b: {max.connections: ''}}
  - quota: {ip: 10.1.0.1, connection_creation_rate: 3}
  - use-password: {a: second}
  - quota: {ip: 10.1.0.1, connection_creation_rate: none}
  - disconnect: a
  - kill: b
`)
	type facts struct {
		limit, password                        string
		rate                                   float64
		running, disconnected, paused, stopped bool
	}
	var got []facts
	for _, s := range p.States() {
		n, g := s.Node("b"), s.Group("a")
		rate := s.Quotas()[Quota{IP: "10.1.0.1", Name: "connection_creation_rate"}]
		got = append(got, facts{n.Config("max.connections"), g.Password, rate, g.Running, g.Disconnected, n.Paused, n.Stopped})
	}
	want := []facts{
		{limit: "9", password: "first"},
		{limit: "9", password: "first", running: true},
		{limit: "5", password: "first", running: true},
		{limit: "5", password: "first", running: true, paused: true},
		{limit: "5", password: "first", running: true},
		{limit: "7", password: "first", running: true},
		{limit: "7", password: "first", running: true, rate: 3},
		{limit: "7", password: "second", running: true, rate: 3},
		{limit: "7", password: "second", running: true},
		{limit: "7", password: "second", disconnected: true},
		{limit: "7", password: "second", disconnected: true, stopped: true},
	}
	if !slices.Equal(got, want) {
		t.Errorf("states =\n%+v, want\n%+v", got, want)
	}
	if config := p.File.NodeNamed("b").Config; !maps.Equal(config, map[string]string{"max.connections": "9", "node.id": "1"}) {
		t.Errorf("planning changed the file's configs to %v", config)
	}
}

func TestAStepKnowsWhatLaterOnesExpectOfNodesAndPrograms(t *testing.T) {
	p := mustPlan(t, head+`nodes: {x: {kind: exec, cmd: x}, y: {kind: exec, cmd: y}}
steps:
  - exec: {name: app, in: dc, cmd: app, background: true}
  - {for: 1s}
  - {await: x, status: 1}
  - {await: app, status: 3}
  - {await: y, status: 1}
  - exec: {in: dc, cmd: last}
`)
	for i, want := range [][]string{nil, {"x", "y"}, {"x", "y"}, {"y"}, {"y"}, nil} {
		if got := p.Steps[i].MayEnd; !slices.Equal(got, want) {
			t.Errorf("in step %d, %q may end, want %q", i+1, got, want)
		}
	}
	if first, last := p.Steps[0].ProgramExit, p.Steps[5].ProgramExit; first == nil || first.Status != 3 || last != nil {
		t.Errorf("expected exits = %+v and %+v, want status 3 and none", first, last)
	}
}

func TestTheInterBrokerListenerNeverInheritsTheRunnersSlot(t *testing.T) {
	const total, own = "max.connections", "listener.name.plaintext.max.connections"
	p := mustPlan(t, head+`nodes: {b: {kind: broker, config: {max.connections: 5, inter.broker.listener.name: PLAINTEXT}}}
clients: {a: {count: 9}}
steps:
  - {connect: a, until: {connected: 5}}
  - config: {b: {`+own+`: 20}}
  - config: {b: {max.connections: 8}}
  - config: {b: {`+own+`: ''}}
  - {restart: b, with: {config: {`+own+`: 3}}}
  - {restart: b, with: {config: {`+own+`: '', max.connections: ''}}}
  - config: {b: {max.connections: ''}}
`)
	broker := Configs{Static: maps.Clone(p.Lab.NodeNamed("b").Config), Dynamic: map[string]string{}} // what the runner has sent so far
	inEffect := func(key string) string { return cmp.Or(broker.Dynamic[key], broker.Static[key]) }
	for i, want := range [][2]string{{"6", "5"}, {"6", "20"}, {"9", "20"}, {"9", "8"}, {"9", "3"}, {"9", "8"}, {"", ""}} {
		s := &p.Steps[i]
		changes := p.Changes(s, "b")
		maps.Copy(broker.Static, changes.Static)
		maps.Copy(broker.Dynamic, changes.Dynamic)
		if got := [2]string{inEffect(total), inEffect(own)}; got != want {
			t.Errorf("after step %d, the total and the listener's limit are %q, want %q", s.Number, got, want)
		}
	}
	shown := AsWritten(p.Steps[0].After, "b", p.Lab.NodeNamed("b").Config)
	if shown[total] != "5" || shown[own] != "" {
		t.Errorf("a report would show %v, want only the file's limit", shown)
	}
}

func TestAConfigThatAStepNamesIsSentEvenIfThePlanHasItAlready(t *testing.T) {
	p := mustPlan(t, head+`nodes: {b: {kind: broker}}
steps: [{config: {b: {max.connections.per.ip: 5}}}, {exec: {in: dc, cmd: change}}, {config: {b: {max.connections.per.ip: 5}}}]
`)
	if got := p.Changes(&p.Steps[2], "b").Dynamic; !maps.Equal(got, map[string]string{"max.connections.per.ip": "5"}) {
		t.Errorf("changes = %v, want the step's config", got)
	}
}
