package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// sharedTree returns a cgroup that containers see as the root of their tree. The test's end removes what is left in it.
func sharedTree(t *testing.T) harness.Container {
	t.Helper()
	harness.NeedRoot(t)
	tree := harness.NewContainer(t)
	t.Cleanup(func() {
		kit.Eventually(t, "the cgroups of the containers are removed", func() bool {
			for _, dir := range slices.Backward(tree.Below()) {
				_ = os.Remove(dir) // tried again
			}
			return len(tree.Below()) == 0
		})
	})
	return tree
}

// labHost is a container with PIDs, mounts, a network and a temporary directory of its own. Its value is a command prefix.
type labHost []string

// newLabHost starts a container in tree, with the directory run as its /run.
func newLabHost(t *testing.T, tree harness.Container, run string) labHost {
	t.Helper()
	args := append(tree.InNamespace(), "unshare", "-npf", "--kill-child", "--mount-proc",
		"sh", "-c", `mount --bind "$0" /run && ip link set lo up && echo ready && exec sleep 3600`, run)
	log := &kit.Log{}
	holder := exec.Command(args[0], args[1:]...)
	holder.Stdout = log
	holder.Stderr = log
	harness.Background(t, holder)
	kit.Eventually(t, "the container starts", func() bool { return log.String() != "" })
	if log.String() != "ready\n" {
		t.Fatalf("start a container: %s", log)
	}
	pid := strconv.Itoa(holder.Process.Pid)
	return labHost{
		"env", "TMPDIR=" + t.TempDir(), "sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, tree.Dir,
		"nsenter", "-t", pid, "-m", "-n", "-C", "--pid=/proc/" + pid + "/ns/pid_for_children",
	}
}

func (h labHost) command(args ...string) *exec.Cmd {
	return exec.Command(h[0], slices.Concat(h[1:], args)...)
}

// mustRun returns the output of a command that has to succeed in the container.
func (h labHost) mustRun(t *testing.T, args ...string) string {
	t.Helper()
	return harness.MustRun(t, "", h[0], slices.Concat(h[1:], args)...)
}

// twinLab holds the fields of the output of lab inspect that these tests check.
type twinLab struct {
	State    string
	OwnerPID int
	Nodes    []struct {
		State string
		PID   int
	}
}

func (h labHost) inspect(t *testing.T) (lab twinLab) {
	t.Helper()
	harness.Must(t, json.Unmarshal([]byte(h.mustRun(t, harness.BinaryPath(t), "lab", "inspect", "twin", "--format", "json")), &lab))
	return lab
}

const twinFile = `name: twin
nodes: {job: {kind: exec, cmd: [sleep, "3600"]}}
subnets: {dc: {cidr: 10.1.0.0/24}}
`

func TestLabsOfTheSameNameInTwoContainersAreIndependent(t *testing.T) {
	t.Parallel()
	tree := sharedTree(t)
	file := harness.WriteFile(t, t.TempDir(), "twin.yaml", twinFile)
	first := newLabHost(t, tree, t.TempDir())
	second := newLabHost(t, tree, t.TempDir())
	first.mustRun(t, harness.BinaryPath(t), "lab", "up", file)
	want := fmt.Sprint(first.inspect(t))
	inSecond := func(args ...string) {
		t.Helper()
		second.mustRun(t, append([]string{harness.BinaryPath(t), "lab"}, args...)...)
		if got := fmt.Sprint(first.inspect(t)); got != want {
			t.Fatalf("the first container's lab after lab %v in the second = %s, want %s", args, got, want)
		}
	}
	inSecond("up", file)
	inSecond("restart", "twin", "job")
	inSecond("down", "twin")

	inSecond("up", file)
	second.mustRun(t, "sh", "-c", fmt.Sprintf("kill -KILL %d", second.inspect(t).OwnerPID))
	inSecond("up", file) // removes the remains first
	inSecond("down", "--all")

	first.mustRun(t, harness.BinaryPath(t), "lab", "down", "twin")
	if left := tree.Below(); len(left) > 0 {
		t.Errorf("cgroups after both labs are down = %v, want none", left)
	}
}

func TestTwoContainersRunTheSameScenarioSideBySide(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sharedRun bool
		firstPID  string // the script that starts the first run
	}{
		"the same PID": {false, `exec "$@"`},
		"the same PID and a shared run directory":   {true, `exec "$@"`},
		"an unknown PID and a shared run directory": {true, `for i in $(seq 200); do /bin/true; done; "$@"; exit $?`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tree := sharedTree(t)
			dir := t.TempDir()
			// The run that comes first waits in its step until the file "go" exists.
			file := harness.WriteFile(t, dir, "twin.yaml", twinFile+`steps:
  - {exec: {in: dc, cmd: 'if mkdir waiting; then until [ -e go ]; do sleep 0.05; done; fi'}, timeout: 5m}
`)
			runs := []string{t.TempDir(), t.TempDir()}
			if c.sharedRun {
				runs[1] = runs[0]
			}
			first := newLabHost(t, tree, runs[0])
			second := newLabHost(t, tree, runs[1])
			log := &kit.Log{}
			waiting := first.command("sh", "-c", c.firstPID, "sh", harness.BinaryPath(t), "run", file, "--report", t.TempDir())
			waiting.Stdout = log
			waiting.Stderr = log
			harness.Must(t, waiting.Start())
			kit.Eventually(t, "the first run is in its step", func() bool {
				_, err := os.Stat(filepath.Join(dir, "waiting"))
				return err == nil
			})

			second.mustRun(t, harness.BinaryPath(t), "run", file, "--report", t.TempDir())
			harness.WriteFile(t, dir, "go", "")
			if err := waiting.Wait(); err != nil {
				t.Errorf("the first run = %v, want exit 0\n%s", err, log)
			}
			if left := tree.Below(); len(left) > 0 {
				t.Errorf("cgroups after both runs = %s, want none", strings.Join(left, " "))
			}
		})
	}
}
