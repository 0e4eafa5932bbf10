package lab

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// smallLab builds a lab with one subnet and a node that lists its interfaces. launcher is the command that runs lab up.
func smallLab(t *testing.T, launcher ...string) (name string) {
	t.Helper()
	harness.NeedRoot(t)
	name = harness.LabName("e2e-exec")
	file := harness.WriteFile(t, t.TempDir(), "lab.yaml", "name: "+name+`
nodes: {web: {kind: exec, cmd: "cat /sys/class/net/eth0/address; exec sleep infinity"}}
subnets: {office: {cidr: 10.9.0.0/24}}
`)
	t.Cleanup(func() { harness.MustRun(t, "", harness.BinaryPath(t), "lab", "down", name) })
	harness.MustRun(t, "", "env", append(launcher, harness.BinaryPath(t), "lab", "up", file)...)
	return name
}

// labMAC is the hardware address of eth0 in every node and subnet.
const labMAC = "02:62:6c:00:00:02"

// startScript runs a shell script by lab exec, and returns its output after the first line, which must be its process ID.
func startScript(t *testing.T, lab, script string) (*exec.Cmd, *bufio.Reader) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.BinaryPath(t), "lab", "exec", lab, "office", "--", "sh", "-c", script)
	pipe, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	if pid, err := out.ReadString('\n'); pid != strconv.Itoa(cmd.Process.Pid)+"\n" {
		t.Fatalf("the program's process ID = %q, %v, want that of lab exec, %d", pid, err, cmd.Process.Pid)
	}
	return cmd, out
}

func TestLabExecLeavesSignalsAndExitStatusToTheProgram(t *testing.T) {
	t.Parallel()
	lab := smallLab(t)
	cmd, out := startScript(t, lab, `for s in 1 2 3 10 12 15 20 28; do trap "echo $s" $s; done; trap "exit 3" ALRM
		sleep infinity >/dev/null & echo $$; while :; do wait; done`)
	for _, signal := range []syscall.Signal{1, 2, 3, 10, 12, 15, 20, 28} {
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		if got, err := out.ReadString('\n'); got != fmt.Sprintf("%d\n", signal) {
			t.Fatalf("after signal %d the program printed %q, %v", signal, got, err)
		}
	}
	_ = cmd.Process.Signal(syscall.SIGALRM)
	rest, _ := io.ReadAll(out)
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 3 || len(rest) > 0 {
		t.Errorf("lab exec = %v and printed %q, want exit status 3 and no more signals", err, rest)
	}

	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
		cmd, _ = startScript(t, lab, "echo $$; exec sleep infinity")
		_ = cmd.Process.Signal(signal)
		if err := cmd.Wait(); err == nil || err.Error() != "signal: "+signal.String() {
			t.Errorf("lab exec = %v, want death by %v", err, signal)
		}
	}
	harness.MustRun(t, "", "env", "--ignore-signal=HUP,INT", harness.BinaryPath(t), "lab", "exec", lab, "office", "--", "sh", "-c", "kill -HUP $$; kill -INT $$")

	cmd, _ = startScript(t, lab, "echo $$; exec sleep infinity")
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "down", lab)
	if err := cmd.Wait(); err == nil || err.Error() != "signal: killed" {
		t.Errorf("lab exec after lab down = %v, want it killed", err)
	}
}

func TestProgramsInALabSeeItsInterfacesInSysfs(t *testing.T) {
	t.Parallel()
	lab := smallLab(t)
	inside := func(place, script string) string {
		return harness.MustRun(t, "", harness.BinaryPath(t), "lab", "exec", lab, place, "--", "sh", "-c", script)
	}
	const mounts = `awk '$5 ~ "^/sys/" {print $5}' /proc/self/mountinfo | sort | xargs -r stat -f -c '%n %T'`
	const sysfs = `grep -c ' /sys ' /proc/self/mountinfo; ls /sys/class/net`
	host := harness.MustRun(t, "", "sh", "-c", sysfs)
	for _, place := range []string{"office", "web", "router"} {
		got, want := inside(place, "basename -a /sys/class/net/*/ | sort"), inside(place, `sed -n 's/^ *\(.*\):.*/\1/p' /proc/net/dev | sort`)
		if got != want {
			t.Errorf("/sys/class/net in %s has %q, want %q as in /proc/net/dev", place, got, want)
		}
	}
	if got, want := inside("office", mounts), harness.MustRun(t, "", "sh", "-c", mounts); got != want {
		t.Errorf("mounts below /sys in the lab:\n%s\nwant those of the host:\n%s", got, want)
	}
	log := "/run/brokerlab/" + lab + "/nodes/web/log"
	if got := harness.MustRun(t, "", "sh", "-c", `until [ -s "$0" ]; do sleep 0.05; done; cat "$0"`, log); got != labMAC+"\n" {
		t.Errorf("an exec node read the address %q, want %s", got, labMAC)
	}
	if got := harness.MustRun(t, "", "sh", "-c", sysfs); got != host {
		t.Errorf("the host's /sys is now %q, want %q", got, host)
	}
}

func TestALabBuiltInAnotherMountNamespaceCanBeEntered(t *testing.T) {
	t.Parallel()
	lab := smallLab(t, "unshare", "--mount")
	if got := harness.MustRun(t, "", harness.BinaryPath(t), "lab", "exec", lab, "office", "--", "cat", "/sys/class/net/eth0/address"); got != labMAC+"\n" {
		t.Errorf("address of eth0 = %q, want %s", got, labMAC)
	}
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "cut", lab, "office", "web")
	status := harness.MustRun(t, "", harness.BinaryPath(t), "lab", "inspect", lab, "--format", "json")
	_, netns, _ := strings.Cut(status, `"netns": "`)
	netns, _, _ = strings.Cut(netns, `"`)
	if _, err := os.Stat(netns); err != nil || !strings.Contains(status, `"cuts"`) {
		t.Errorf("lab inspect = %s, %v, want the cut and a path to the namespace that works here", status, err)
	}
}
