package bench

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestAGatedBenchChecksALiveRunAndThenItsSavedResult(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedRoot(t)
	dir := t.TempDir()
	saved, junit := filepath.Join(dir, "run.json"), filepath.Join(dir, "junit.xml")
	gate := []string{"bench", "connections", "--junit", junit}
	p := harness.RunLong(t, append(slices.Clone(gate), "--target", "brokerlab", "--set", "max.ssl.connections=20", "--listener", "SSL", "--steps", "10,50",
		"--timeout", "3s", "--settle", "0", "--save", saved, "--assert", "limit=20", "--assert", "limit=max.ssl.connections",
		"--assert", "connected=20", "--assert", "broker.connections=20", "--assert", "waiting=30", "--assert", "refused=0", "--assert", "admission.p99>2s")...)
	if code := p.Cmd.ProcessState.ExitCode(); code != 0 || !strings.Contains(harness.ReadFile(t, junit), `tests="7" disabled="0" errors="0" failures="0"`) {
		t.Fatalf("the gated bench = exit %d, want 0 and seven passed checks\n%s\n%s", code, p.LogTail(), harness.ReadFile(t, junit))
	}
	gate = append(gate, "--compare", saved, "--assert", "limit=20", "--assert")
	harness.Brokerlab(t, append(gate, "admission.p99<2s")...).Expect(t, 1, "FAILED", "never finished")
	harness.Brokerlab(t, append(gate, "admission.p99<1h")...).Expect(t, 2, "NOT MEASURED", "at least")
}

func TestAGatedBenchThatIsInterruptedIsNotMeasured(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	junit := filepath.Join(t.TempDir(), "junit.xml")
	p := harness.Start(t, "bench", "connections", "--target", "brokerlab", "--max", "2000", "--rate", "5", "--warm-up", "0", "--settle", "0",
		"--assert", "connected>=0", "--junit", junit)
	kit.Eventually(t, "the bench begins", func() bool { return strings.Contains(p.Log.String(), "connecting:") })
	p.Stop(t, syscall.SIGINT)
	if code := p.Cmd.ProcessState.ExitCode(); code != 2 || !strings.Contains(harness.ReadFile(t, junit), "interrupted") {
		t.Errorf("an interrupted gate = exit %d, want 2\n%s\n%s", code, p.LogTail(), harness.ReadFile(t, junit))
	}
}
