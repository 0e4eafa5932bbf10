package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/browsertest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// longScenario has 20 steps. The 19th lasts until the file "seen" exists, and the last one fails.
func longScenario() (text string, names []string) {
	groups, topics := browsertest.ClientIDs(), browsertest.Topics()
	for i := range groups {
		groups[i] = strings.TrimPrefix(groups[i], "payments-") // a group's name has at most 40 characters
	}
	text = fmt.Sprintf(`name: settlement
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients:
  %[1]s: {count: 5, listener: SSL, user: alice}
  %[2]s: {count: 2, listener: SSL, user: alice}
steps:
  - {connect: %[1]s, until: {connected: 5}}
  - {config: {broker1: {max.connections: 5}}}
  - {connect: %[2]s, for: 1s, assert: {waiting: 2}}
`, groups[0], groups[1])
	const read = "  - {name: read %s, assert: {connected: 5}}\n"
	text += strings.Repeat(fmt.Sprintf(read, topics[0]), 7) + strings.Repeat(fmt.Sprintf(read, topics[1]), 8)
	text += fmt.Sprintf("  - {name: %s, exec: {in: dc, cmd: 'until [ -e seen ]; do sleep 0.1; done'}, timeout: 5m}\n", browsertest.LongName())
	return text + "  - assert: {connected: 7}\n", slices.Concat(groups, topics, []string{browsertest.LongName()})
}

// startRun starts brokerlab run --ui on a scenario in dir, and returns its URL.
func startRun(t *testing.T, dir, scenario string) (*exec.Cmd, string) {
	t.Helper()
	path := filepath.Join(dir, "scenario.yaml")
	if err := os.WriteFile(path, []byte(scenario), 0o600); err != nil {
		t.Fatal(err)
	}
	var printed lineBuffer
	cmd := exec.CommandContext(t.Context(), testenv.Binary(t), "run", "--ui", path)
	cmd.Stderr = &printed
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir(), "BROKERLAB_WAIT=") // a run lock of its own
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	testenv.Eventually(t, "the run prints a line", func() bool { return printed.lines()[0] != "" })
	url := regexp.MustCompile(`http://\S+`).FindString(printed.lines()[0])
	if url == "" {
		t.Fatalf("the run printed %q, want its URL", strings.Join(printed.lines(), "\n"))
	}
	return cmd, url
}

func TestThePageOfARunFollowsItsStepsAndKeepsItsVerdict(t *testing.T) {
	testenv.Long(t, "it runs a scenario")
	testenv.NeedRoot(t)
	dir := t.TempDir()
	scenario, names := longScenario()
	cmd, url := startRun(t, dir, scenario)
	p := openPage(t, url)
	p.waitForText("[aria-current]", "19. ")
	p.Wait(`((step) => step.getBoundingClientRect().top < step.parentElement.getBoundingClientRect().bottom)(document.querySelector("[aria-current]"))`)
	p.waitForText("#alerts .full", "wait for max.connections=5 ")
	p.waitForCounts("broker1", "All listeners", "5 5")
	p.checkFitsAllWidths("run-names", names...)
	p.checkEveryChoiceWorks(url)

	// Neither selected text nor the late timers of a hidden tab may keep the verdict from the page.
	p.do(`getSelection().selectAllChildren(document.querySelector("#run h3")); window.setTimeout = () => {}`)
	p.waitForText("#notice", "paused")
	if err := os.WriteFile(filepath.Join(dir, "seen"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("run = %v, want exit status 1", cmd.ProcessState)
	}
	p.waitForText("#run.verdict.failed .cause", "max.connections=5")
	p.waitForText("[aria-current]", "20. ")
	p.Wait(`document.getElementById("notice").hidden && !document.querySelector(".lost")`)
	p.checkFitsAllWidths("run-ended", names...)
}
