package bench

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchStopsBeforeABrokerRunsOutOfDescriptors(t *testing.T) {
	harness.NeedIdleMachine(t)
	for _, kind := range []string{"broker", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			if kind == "kafka" {
				kit.Long(t, "it starts Apache Kafka")
			}
			l := benchLab{harness.UpLab(t, kind, t.TempDir(), fmt.Sprintf(`nodes: {broker: {kind: %s, open-files: 600}}
subnets: {clients: {cidr: 10.1.0.0/24}}
`, kind))}
			v := l.bench(t, "--listener", "PLAINTEXT", "--steps", "100,1000").Verdict
			named := strings.Contains(v.Text, "600 file descriptors")
			if v.Kind != "target files" || v.Connections <= 100 || !named {
				t.Errorf("verdict = %+v, want the limit of 600 file descriptors in the second step", v)
			}
			// No client waits only because the ramp stopped, so this must not pass.
			harness.Brokerlab(t, "bench", "connections", "--lab", l.name, "--steps", "1000", "--settle", "0", "--junit", "",
				"--assert", "waiting=0", "--assert", "connected>100").Expect(t, 2)
			harness.Brokerlab(t, "limits", "size", "--lab", l.name, "--listener", "SSL", "--memory", "1GiB", "--settle", "1ms").
				Expect(t, 1, "600 file descriptors")
			if v = l.bench(t, "--steps", "10").Verdict; v.Kind != "max" {
				t.Errorf("verdict of a later run = %+v, want a broker that still serves", v)
			}
		})
	}
}
