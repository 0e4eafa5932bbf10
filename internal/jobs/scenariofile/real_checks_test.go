package scenariofile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoadRefusesWhatARealGroupCannotDoOrReport(t *testing.T) {
	t.Setenv("BROKERLAB_PYTHON", filepath.Join(t.TempDir(), "python"))
	const app, works = "count: 1, app: librdkafka-producer, topic: t", "{connect: a, until: {working: 1}}"
	for name, c := range map[string]struct{ group, steps, want string }{
		"no app":          {"count: 1", "{connect: a, until: {connected: 1}}", "--real needs a group with the key app"},
		"no Python":       {app, works, "s.yaml:5:11: librdkafka-producer needs Python"},
		"parallel":        {app + ", parallel: 2", works, "use rate instead of parallel"},
		"a reset":         {app, works + ", {disconnect: a, how: rst}", "cannot disconnect with how: rst"},
		"its own metric":  {app, "{connect: a, until: {a.refused: '> 0'}}", "s.yaml:6:30: refused cannot be measured: group a runs a real library"},
		"a sum":           {app, "{connect: a, until: {connected: 1}}", "reports only\n  working, delay, responses"},
		"a latency":       {app, "{connect: a, for: 1s, assert: {request.p99: '< 1s'}}", "request.p99 cannot be measured"},
		"mismatches":      {app, "{connect: a, for: 1s, assert: {b.mismatches: 0}}", "mismatches cannot be measured: group a runs a real library"},
		"other brokers":   {app + ", properties: {bootstrap.servers: x}", works, "remove the property bootstrap.servers"},
		"no response":     {app + ", properties: {acks: 0}", works, "no response shows"},
		"too many":        {"count: 1000000, app: librdkafka-producer, topic: t", works, "the largest count that fits is"},
		"another's count": {app + "}, p: {count: 1", "{connect: [a, p], until: {p.connected: 1}}", "needs Python"},
	} {
		path := filepath.Join(t.TempDir(), "s.yaml")
		text := "name: s\nnodes: {b: {kind: broker}}\nsubnets: {dc: {cidr: 10.0.0.0/12}}\ntopics: {t: {}}\n" +
			"clients: {a: {" + c.group + "}}\nsteps: [" + c.steps + "]\n"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := load(path, Options{Real: true})
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "connected cannot") != (name == "a sum") {
			t.Errorf("%s: Load = %v, want an error with %q", name, err, c.want)
		}
	}
}
