package lab

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// heldScenario connects eight clients once the file "ready" exists, and holds them until "seen" does. It takes the broker's config,
// how many of the clients connect and wait, and the directory of those files. Nodes wait for them, because with an exec step the
// runner would add a connection and a slot of its own.
//
// Its bounds are those that a slow machine cannot explain: the runner does not know that the tools hold slots. The test
// compares the exact counts.
const heldScenario = `name: held
nodes:
  broker1: {kind: broker, config: {%s}}
  ready: {kind: exec, cmd: 'until [ -e %[4]s/ready ]; do sleep 0.1; done'}
  seen: {kind: exec, cmd: 'until [ -e %[4]s/seen ]; do sleep 0.1; done'}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {apps: {count: 8, listener: SSL, user: alice, setup-timeout: 10m}}
steps:
  - {await: ready, status: 0, timeout: 5m}
  - {connect: apps, until: {connected: ">= %[2]d", waiting: "<= %[3]d"}, timeout: 2m}
  - {await: seen, status: 0, timeout: 5m, assert: {connected: ">= %[2]d"}}
`

// onTerminal runs a watch command on a pseudo-terminal until the test ends. screen returns its last complete picture on one line.
func onTerminal(t *testing.T, args ...string) (screen func() string) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	harness.Must(t, err)
	t.Cleanup(func() { _ = master.Close() })
	harness.Must(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	harness.Must(t, unix.IoctlSetWinsize(int(master.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 40, Col: 100}))
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	harness.Must(t, err)
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	harness.Must(t, err)
	defer tty.Close()
	cmd := exec.Command(harness.BinaryPath(t), args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	harness.Background(t, cmd)
	var drawn kit.Log
	go func() { _, _ = io.Copy(&drawn, master) }()
	return func() string {
		pictures := strings.Split(drawn.String(), "q quits")
		return strings.Join(strings.Fields(pictures[max(len(pictures)-2, 0)]), " ")
	}
}

// expectSameCounts fills the listener SSL to a limit of 5, which the config named limit sets. own is how many of these slots the
// watch and ui --lab take.
func expectSameCounts(t *testing.T, config, limit string, own int, flags ...string) {
	t.Helper()
	g, dir := gomega.NewWithT(t), t.TempDir()
	g.SetDefaultEventuallyTimeout(2 * time.Minute)
	g.SetDefaultEventuallyPollingInterval(100 * time.Millisecond)
	const open = 5
	waiting, kernel := 8+own-open, 8+own
	file := harness.WriteFile(t, dir, "held.yaml", fmt.Sprintf(heldScenario, config, open-own, waiting, dir))
	run := startWatchedRun(t, append([]string{file, "--report", dir}, flags...)...)
	run.shows(t, "step 1 of 3")
	lab := regexp.MustCompile(fmt.Sprintf(`spec-%d-[\d-]+`, run.cmd.Process.Pid)).FindString(harness.Brokerlab(t, "lab", "list").Stdout)

	// Both tools connect while there is room.
	screen := onTerminal(t, "limits", "watch", "--lab", lab, "--interval", "100ms")
	server, ui := harness.Start(t, "ui", "--lab", lab, "--interval", "200ms"), &watchedRun{}
	g.Eventually(func() string { ui.url = pageURL.FindString(server.LogTail()); return ui.url }).ShouldNot(gomega.BeEmpty())
	ui.shows(t, "All listeners")
	g.Eventually(screen).Should(gomega.ContainSubstring(fmt.Sprintf(" SSL %d %[1]d/5 ", own)))
	harness.WriteFile(t, dir, "ready", "")

	// A source that cannot see held sockets marks its waiting count as a lower bound.
	g.Eventually(screen).Should(gomega.MatchRegexp(` SSL %d %[1]d/5 listener ≥?%d \S+ FULL `, open, waiting), "limits watch")
	for name, p := range map[string]*watchedRun{"ui --lab": ui, "run --ui": run} {
		g.Eventually(func() string { return p.page(t) }).Should(gomega.And(
			gomega.MatchRegexp(` SSL full (\(shares [^)]*\) )?5 %d %d ≥?%d `, open, kernel, waiting),
			gomega.MatchRegexp(` SSL\b[A-Z_, and]* on broker1 (is|are) full New connections wait for %s=5`, limit)), name)
	}
	harness.WriteFile(t, dir, "seen", "")
	g.Eventually(run.stdout.String).Should(gomega.MatchRegexp(`(?s)1 passed.*report: `))

	var r struct {
		Specs []struct{ Timelines []harness.ReportTimeline }
	}
	g.Eventually(filepath.Join).WithArguments(dir, "report.json").Should(gomega.BeARegularFile()) // it is written after the summary
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	harness.Must(t, err)
	harness.Must(t, json.Unmarshal(text, &r))
	timeline, last := r.Specs[0].Timelines[0], map[string]int{}
	for _, s := range timeline.Series {
		if n := len(s.Points); n > 0 {
			last[s.Name] = int(s.Points[n-1].Value)
		}
	}
	want := map[string]int{"connected": open - own, "waiting": waiting, "broker": open, "kernel": kernel}
	if len(flags) > 0 {
		delete(want, "broker") // a scenario does not ask Apache Kafka for its count
	}
	g.Expect(last).To(gomega.Equal(want), "the report's last counts")
	g.Expect(timeline.Limits).To(gomega.HaveExactElements(gomega.And(gomega.HaveField("Name", limit), gomega.HaveField("Value", 5.0))))
}

const sslLimit = "listener.name.ssl.max.connections"

func TestTerminalPagesAndReportAgreeOnAFullListener(t *testing.T) {
	t.Parallel()
	harness.NeedEveryFeature(t)
	t.Run("own limit", func(t *testing.T) {
		t.Parallel()
		expectSameCounts(t, sslLimit+": 5", sslLimit, 0)
	})
	t.Run("inter-broker listener with an inherited limit", func(t *testing.T) {
		t.Parallel()
		expectSameCounts(t, "max.connections: 5, inter.broker.listener.name: SSL", "max.connections", 2)
	})
}

func TestTerminalPagesAndReportAgreeOnAFullListenerOfApacheKafka(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	t.Parallel()
	harness.NeedEveryFeature(t)
	harness.NeedKafka(t, "4.4.0")
	harness.HoldJVMSlot(t)
	expectSameCounts(t, sslLimit+": 5", sslLimit, 0, "--target", "kafka")
}

func TestTheRunnersSlotIsNotGivenToClientsOfTheInterBrokerListener(t *testing.T) {
	t.Parallel()
	harness.NeedEveryFeature(t)
	file := harness.WriteFile(t, t.TempDir(), "slot.yaml", `name: slot
nodes: {broker1: {kind: broker, config: {max.connections: 5, inter.broker.listener.name: SSL}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {apps: {count: 9, listener: SSL, user: alice, setup-timeout: 10m}}
steps:
  - {connect: apps, until: {connected: 5, waiting: 4}}
  - {config: {broker1: {max.connections: 7}}, until: {connected: 7, waiting: 2}}
  - {for: 300ms, assert: {connected: 7, kernel.served.max: 7}}
  - {disconnect: apps, until: {kernel.served: 0}}
  - {connect: apps, until: {connected: 7, waiting: 2}}
`)
	if r := harness.Brokerlab(t, "run", file); r.Code != 0 {
		t.Errorf("run = exit %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
}
