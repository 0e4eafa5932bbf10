package plan

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func loadNodeSteps(t *testing.T, steps string) (*Plan, error) {
	t.Helper()
	return Load(nodeStepsFile(t, steps), Options{})
}

func nodeStepsFile(t *testing.T, steps string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s.yaml")
	text := `name: s
nodes: {b: {kind: broker, config: {max.connections: 9}}, k: {kind: kafka, version: 4.3.0}, lb: {kind: exec, cmd: x}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {a: {count: 1, to: b, listener: SSL, user: alice}}
steps: [{connect: a, until: {connected: 1}}, ` + steps + "]\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestNodeStepsThatCannotWorkAreRefusedBeforeTheStart(t *testing.T) {
	for steps, want := range map[string]string{
		"{await: b}": "add status or output",
		"{restart: k, with: {version: 4.3.0, config: {max.connections: 5}}}":             "k already runs Kafka 4.3.0",
		"{restart: b, with: {config: {max.connections: 9, max.connections.per.ip: ''}}}": "with changes nothing",
		"{resume: b}":                                               "node b is not paused",
		"{pause: b}, {pause: b}":                                    "node b is paused: resume it first",
		"{pause: b}, {await: b}":                                    "node b is paused: resume it first",
		"{stop: b}, {pause: b}":                                     "node b is already stopped",
		"{await: b}, {await: b}":                                    "node b is already stopped",
		"{await: b}, {stop: b}":                                     "node b is already stopped",
		"{pause: b, until: {connected: 1}}":                         "cannot notice pause",
		"{pause: b}, {config: {b: {max.connections: 5}}}":           "config needs a response from node b",
		"{pause: k}, {quota: {user: alice, producer_byte_rate: 5}}": "quota needs a response from node k",
		"{stop: b, with: {version: 4.4.0}}":                         "with has no effect without restart or start",
		"{restart: b, with: {}}":                                    "with is empty",
		"{restart: lb, with: {config: {a: b}}}":                     "lb is of kind exec",
		"{restart: b, with: {version: 4.4.0}}":                      "b is a brokerlab broker",
		"{restart: k, with: {version: new}}":                        "invalid Kafka version",
		"{restart: k, with: {version: 4.3.0}}":                      "k already runs Kafka 4.3.0",
		"{restart: b, with: {config: {max.conections: 5}}}":         "s.yaml:5:75: max.conections",
		"{restart: k, with: {config: {max.conections: ''}}}":        "max.conections",
		"{restart: k, with: {config: {max.connections: many}}}":     "many",
		"{restart: k, with: {config: {max.ssl.connections: 5}}}":    "which has no max.ssl.connections",
		"{restart: b, with: {config: {node.id: 5}}}":                "the lab is built from it",
		"{restart: k, with: {config: {log.dirs: /x}}}":              "the lab is built from it",
		"{restart: b, with: {config: {max.connections.per.ip: 0}}}": "max.connections.per.ip",
	} {
		if _, err := loadNodeSteps(t, steps); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: Load = %v, want an error with %q", steps, err, want)
		}
	}
}

func TestChecksFollowTheStaticConfigsOfRestarts(t *testing.T) {
	s, err := loadNodeSteps(t, `{restart: [b, k], with: {config: {ssl.principal.mapping.rules: '', max.connections: 7}}},
  {config: {b: {max.connections: 5}}}, {restart: b, with: {config: {max.connections: 8}}}, {config: {b: {max.connections: ''}}},
  {restart: k, with: {config: {max.connections: ''}}}`)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.identities()[0].principals; !slices.Equal(got, []string{"User:alice", "User:CN=alice"}) {
		t.Errorf("principals = %q, want those with and without mapping rules", got)
	}
	if got := s.Steps[4].settings("b")[0].value; got != "8" {
		t.Errorf("max.connections without its dynamic config = %s, want 8", got)
	}
	if len(s.Unchecked) > 0 {
		t.Errorf("unchecked = %q, want nothing, because the dynamic config is deleted", s.Unchecked)
	}
}

func TestAStaticConfigThatADynamicOneHidesToTheEndIsUnchecked(t *testing.T) {
	for static, unchecked := range map[string]int{"8": 1, "5": 0} {
		p, err := loadCredentials(t, "", "behaviour: idle",
			"{config: {b: {max.connections: 5}}}, {restart: b, with: {config: {max.connections: "+static+"}}}")
		if err != nil || len(p.Unchecked) != unchecked {
			t.Errorf("with %s: Load = %v, %v, want %d unchecked", static, p, err, unchecked)
		}
	}
}

func TestARestartIsComparedWithTheLatestStaticConfigs(t *testing.T) {
	const five, nine = "{restart: b, with: {config: {max.connections: 5}}}", "{restart: b, with: {config: {max.connections: 9}}}"
	const noRules = "{restart: b, with: {config: {ssl.principal.mapping.rules: ''}}}"
	for steps, refused := range map[string]bool{
		five + "," + five: true, five + "," + nine: false, noRules: false, noRules + "," + noRules: true,
		"{config: {b: {max.connections: 5}}}," + five: false,
	} {
		if _, err := loadNodeSteps(t, steps); (err != nil) != refused || refused && !strings.Contains(err.Error(), "with changes nothing") {
			t.Errorf("%s: Load = %v, want refused = %t", steps, err, refused)
		}
	}
}

func TestARestartMayNotReplaceTheComparedConfig(t *testing.T) {
	file := nodeStepsFile(t, "{restart: b, with: {config: {max.connections: 2}}}")
	if _, err := Load(file, withSet(t, "max.connections=50")); err == nil || !strings.Contains(err.Error(), "would replace --set max.connections=50") {
		t.Errorf("Load = %v, want an error about --set", err)
	}
	if _, err := Load(file, withSet(t, "max.connections.per.ip=50")); err != nil {
		t.Errorf("Load with another key = %v, want nil", err)
	}
}

func TestCountingSilentClientsDuringAPauseWarns(t *testing.T) {
	for steps, want := range map[string]int{
		"{pause: b, for: 1s, assert: {connected: 1}}, {until: {connected: 1}}": 2,
		"{pause: b}, {resume: b, until: {connected: 1}}":                       0,
		"{pause: b}, {restart: b, until: {connected: 1}}":                      0,
		"{pause: b, for: 1s, assert: {kernel.served: 1}}":                      0,
	} {
		s, err := loadNodeSteps(t, steps)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(strings.Join(s.Warnings, "\n"), "cannot notice pause"); got != want {
			t.Errorf("%s: warnings = %q, want %d about the pause", steps, s.Warnings, want)
		}
	}
}

func TestADynamicConfigIsCheckedForTheVersionThatStartsWithIt(t *testing.T) {
	const config = "{config: {k: {sasl.enabled.mechanisms: PLAIN}}},"
	const up, down = "{restart: k, with: {version: 4.4.0}},", "{restart: k, with: {version: 4.3.0}},"
	for steps, refused := range map[string]bool{
		config + "{restart: k}": true, up + config + "{restart: k}": false, config + up: false, up + config + down: true,
	} {
		if _, err := loadNodeSteps(t, steps); (err != nil) != refused || refused && !strings.Contains(err.Error(), "only from server.properties") {
			t.Errorf("%s: Load = %v, want refused = %t", steps, err, refused)
		}
	}
}
