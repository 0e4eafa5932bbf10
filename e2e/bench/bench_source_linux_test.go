package bench

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestABenchSaysHowToReachAPerIPLimit(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	args := strings.Fields("bench connections --target brokerlab --steps 30 --set max.connections.per.ip=20 --settle 0 --format json")
	var r struct {
		Verdict struct {
			Text  string
			Limit struct{ Name string }
		}
	}
	harness.Must(t, json.Unmarshal([]byte(harness.MustRun(t, "", harness.BinaryPath(t), args...)), &r))
	advice := regexp.MustCompile(`\b30 of .*(--source) ([\d.]+\d)`).FindStringSubmatch(r.Verdict.Text)
	if advice == nil {
		t.Fatalf("verdict = %+v, want the number of addresses and a value for --source", r.Verdict)
	}
	harness.Must(t, json.Unmarshal([]byte(harness.MustRun(t, "", harness.BinaryPath(t), append(args, advice[1:]...)...)), &r))
	if r.Verdict.Limit.Name != "max.connections.per.ip" {
		t.Errorf("verdict with %v = %+v, want the limit", advice[1:], r.Verdict)
	}
	harness.Brokerlab(t, append(args, "--source", "10.0.0.0/8")...).Expect(t, 2)
}
