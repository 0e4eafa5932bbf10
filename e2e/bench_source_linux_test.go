package e2e

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

func TestABenchSaysHowToReachAPerIPLimit(t *testing.T) {
	t.Parallel()
	needRoot(t)
	args := strings.Fields("bench connections --target brokerlab --steps 30 --set max.connections.per.ip=20 --settle 0 --format json")
	var r struct {
		Verdict struct {
			Text  string
			Limit struct{ Name string }
		}
	}
	must(t, json.Unmarshal([]byte(mustRun(t, "", binaryPath(t), args...)), &r))
	advice := regexp.MustCompile(`\b30 of .*(--source) ([\d.]+\d)`).FindStringSubmatch(r.Verdict.Text)
	if advice == nil {
		t.Fatalf("verdict = %+v, want the number of addresses and a value for --source", r.Verdict)
	}
	must(t, json.Unmarshal([]byte(mustRun(t, "", binaryPath(t), append(args, advice[1:]...)...)), &r))
	if r.Verdict.Limit.Name != "max.connections.per.ip" {
		t.Errorf("verdict with %v = %+v, want the limit", advice[1:], r.Verdict)
	}
	brokerlab(t, append(args, "--source", "10.0.0.0/8")...).expect(t, 2)
}
