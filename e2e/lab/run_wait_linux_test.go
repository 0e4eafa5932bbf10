package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

//nolint:paralleltest // the page shows the verdict only for a short time
func TestARunNamesTheRunThatItWaitsForAndCanSkipTheWait(t *testing.T) {
	kit.Long(t, "it builds three labs, and two pages show their verdicts")
	const connectApps = `name: test
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {apps: {count: 5}}
steps:
` + harness.ConnectApps
	dir := t.TempDir()
	first := startWatchedRun(t, "--set", "max.connections=987654", harness.WriteFile(t, dir, "first.yaml", connectApps+`
  - exec: {in: dc, cmd: 'touch began; until [ -e finish ]; do sleep 0.1; done'}
    timeout: 5m
    assert: {connected: 5, dropped: 0}
`))
	kit.Eventually(t, "the first run has its lab", func() bool { _, err := os.Stat(filepath.Join(dir, "began")); return err == nil })
	other := fmt.Sprintf("PID %d (%s run … first.yaml)", first.cmd.Process.Pid, filepath.Base(harness.BinaryPath(t)))
	file := harness.WriteFile(t, dir, "second.yaml", connectApps)

	second := &watchedRun{cmd: exec.CommandContext(t.Context(), harness.BinaryPath(t), "run", "--ui", file)}
	second.cmd.Env = append(os.Environ(), first.lock...)
	second.cmd.Stderr, second.cmd.Cancel = &second.stderr, func() error { return second.cmd.Process.Signal(syscall.SIGTERM) }
	harness.Must(t, second.cmd.Start())
	t.Cleanup(func() { _ = second.cmd.Wait() })
	kit.Eventually(t, "the second run waits", func() bool { return strings.Contains(second.stderr.String(), "to finish: "+other) })
	second.url = regexp.MustCompile(`http://\S+`).FindString(second.stderr.String())

	for wait, want := range map[string]struct {
		code int
		text string
	}{
		"soon":  {2, `--wait: invalid value "soon": want forever, no, or a duration`},
		"100ms": {2, "did not finish within 100ms: " + other},
		"no":    {0, "can change the timing of both: " + other},
	} {
		got := harness.BrokerlabWith(t, first.lock, "run", "--wait", wait, file)
		if output := strings.Join(strings.Fields(got.Stderr), " "); got.Code != want.code || !strings.Contains(output, want.text) {
			t.Errorf("run --wait %s = exit %d, %q, want exit %d and %q", wait, got.Code, output, want.code, want.text)
		}
	}
	second.shows(t, "Waiting for another run on this machine to finish: "+other+". Waited ")
	harness.WriteFile(t, dir, "finish", "")
	first.ends(t, "passed", 0)
	if err := second.cmd.Wait(); err != nil || !strings.Contains(second.stderr.String(), "starting after a wait of ") {
		t.Errorf("the second run = %v, %q, want it to pass after its wait", err, second.stderr.String())
	}
}
